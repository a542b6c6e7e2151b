// Table: a small durable map, replayed from a log.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/topics.hpp"
#include "stream/base/context.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

// Each change is a record; a tombstone deletes. When the log is four times the live size, all live
// keys are appended again and the older records are deleted. Reads see only what is on disk. Any
// thread.
class Table {
 public:
  using Changes = std::vector<KeyValue>;

  // `registry` records that this table's folder exists, so that open() can report its loss.
  Table(Context& context, std::string folder, Table* registry = nullptr)
      : context_(context), folder_(std::move(folder)), registry_(registry) {}

  // Replays the log. Unless `create` is set, a missing log is created by the first write.
  Result<void> open(bool create);
  Result<void> close();

  std::optional<std::string> get(std::string_view key) const;
  Changes scan(std::string_view prefix) const;

  // Applies `changes` atomically. Writes share flushes, and their callbacks run in order, so an
  // empty write is a barrier. After an error the changes are not visible, but a crash may still
  // bring them back.
  //
  // enqueue() may be called under a lock, to fix the order; call kick() after releasing it.
  void enqueue(Changes changes, Done<Status> done);
  void kick();
  void write(Changes changes, Done<Status> done);

  // The same, blocking. It is not ordered with the queue.
  Status write_now(Changes changes);

  // For a value that this build cannot decode.
  Error undecodable() const;

 private:
  struct Write {
    Changes changes;
    Done<Status> done;
    Status status{};
  };

  Result<void> open_log(bool create);
  Result<void> replay();
  Result<void> make_writable();
  Result<void> append(std::span<const KeyValue> changes);
  Result<void> rewrite();
  void commit(std::span<Write> writes);
  void apply(const KeyValue& change);
  void drain();

  Context& context_;
  const std::string folder_;
  Table* const registry_;

  std::mutex io_mutex_;  // for the log, and to change `values_`
  std::optional<Log> log_;
  bool failed_ = false;
  bool closed_ = false;
  std::uint64_t log_bytes_ = 0;
  std::uint64_t live_bytes_ = 0;

  mutable std::mutex mutex_;
  std::map<std::string, std::string, std::less<>> values_;
  std::vector<Write> queue_;
  bool draining_ = false;
};

}  // namespace varve::inline v0::stream
