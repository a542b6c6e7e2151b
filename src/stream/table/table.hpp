// Table: a small durable map, replayed from a log.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/table/store.hpp"
#include "stream/table/table_format.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

// Each change is a record; a tombstone deletes. When the log is four times the live size, all live
// keys are appended again and the older records are deleted. Reads see only what is on disk. Any
// thread.
class VARVE_EXPORT Table final : public Store {
 public:
  // `registry` records that this table's folder exists, so that open() can report its loss.
  Table(Context& context, std::string folder, Table* registry = nullptr)
      : context_(context), folder_(std::move(folder)), registry_(registry) {}

  // Replays the log. Unless `create` is set, a missing log is created by the first write.
  Result<void> open(bool create);
  Result<void> close();

  std::optional<std::string> get(std::string_view key) const override;
  Changes scan(std::string_view prefix) const override;

  // Writes share flushes. After an error the changes are not visible, but a crash may still bring
  // them back.
  void enqueue(Changes changes, Done<Status> done) override;
  void kick() override;

  // Whether a write that finds the disk full takes the space of the DiskReserve. Queued writes do.
  enum class Reserve : std::uint8_t { use, spare };

  // A blocking write. It is not ordered with the queue.
  Status write_now(Changes changes, Reserve reserve = Reserve::use);

  Error undecodable() const override;
  Errc refusal() const override;

 private:
  struct Write {
    Changes changes;
    Done<Status> done;
    Reserve reserve = Reserve::use;
    Status status{};
  };

  void go_offline(std::string_view violated_rule) override;
  Result<void> open_log(bool create);
  Result<void> replay();
  void doubt(const Changes& failed);
  Result<void> undo_doubtful();
  bool makes_room(const Result<void>& result);
  Result<void> make_writable();
  Result<void> write_one(const Changes& changes, bool follows_others);
  Result<void> append(std::span<const KeyValue> changes);
  Result<void> rewrite();
  void commit(std::span<Write> writes);
  void drain();

  Context& context_;
  const std::string folder_;
  const std::string writes_name_ = "writes to " + folder_;  // for Outcomes
  Table* const registry_;
  std::atomic<bool> offline_{false};  // until the broker is opened again
  FindingSlot offline_finding_{context_.findings};

  std::mutex io_mutex_;  // for the log, and to change `values_`
  std::optional<Log> log_;
  bool failed_ = false;
  std::vector<std::vector<std::string>> doubtful_;  // the keys of each write that has failed
  bool closed_ = false;
  std::uint64_t log_bytes_ = 0;

  mutable std::mutex mutex_;
  TableMap values_;
  std::vector<Write> queue_;
  bool draining_ = false;
};

}  // namespace varve::inline v0::stream
