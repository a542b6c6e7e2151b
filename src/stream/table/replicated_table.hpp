// ReplicatedTable: one replica of a small map that is replayed from a replicated log.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/table/table_format.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::stream {

// A period in which this replica is the only writer and has applied the whole log.
struct Leadership {
  std::uint64_t serial = 0;  // differs for each period of one ReplicatedTable
  std::int32_t epoch = 0;    // the log's; two periods on one node may have the same

  friend bool operator==(Leadership, Leadership) = default;
};

// Every replica applies the committed changes. A write belongs to one Leadership, which ends when
// any write fails in the log. So state that a leader derives from its writes never differs from
// the log: it is discarded, and built again from the table when the next Leadership begins.
//
// Create it with std::make_shared. Any thread; only open() and close() block. The context's
// executor must run from before open() until after close().
class VARVE_EXPORT ReplicatedTable : public std::enable_shared_from_this<ReplicatedTable> {
 public:
  using Changes = std::vector<KeyValue>;

  // These and the callbacks of writes run one at a time, on a worker or inside open() or close().
  // They may call any other member. All but `replicate` may be empty.
  struct Ports {
    // Returns a new Replicator. It is called again when the log is reopened after a failure.
    std::function<Result<std::shared_ptr<Replicator>>()> replicate{};
    // Keys whose values have changed, in log order, once they can be read; also those that open()
    // finds. A replica that is copying a trimmed log reports nothing until its map is complete.
    std::function<void(const Changes&)> on_change{};
    // A Leadership has begun, or has ended (nullopt; before its unfinished writes fail).
    std::function<void(std::optional<Leadership>)> on_leadership{};
    // What ReplicationListener::on_changed reports.
    std::function<void(const Replication&)> on_replication{};
    // How long records stay in the log after a copy of the map has replaced them.
    std::function<Millis(const ReplicatedTable&)> trim_delay{};
  };

  ReplicatedTable(Context& context, std::string folder, Ports ports);
  ReplicatedTable(const ReplicatedTable&) = delete;
  ReplicatedTable& operator=(const ReplicatedTable&) = delete;
  ~ReplicatedTable() { log_.reset(); }

  // Opens or creates the log, and applies what is known to be committed. After a restart that may
  // be less than before. The log of a Table that has been converted to a replica is accepted.
  Result<void> open();
  // Fails the unfinished writes. No port is called afterwards.
  Result<void> close();

  std::optional<std::string> get(std::string_view key) const;
  Changes scan(std::string_view prefix) const;

  // The offset below which all changes can be read. It means the same on every replica.
  std::uint64_t position() const;
  // Completes when on_change has reported all below `position`, or with Errc::request_timed_out.
  void await_position(std::uint64_t position, Millis timeout, Done<Status> done);

  std::optional<Leadership> leadership() const;

  // Applies `changes` (at most 7 MiB) atomically. Callbacks run in order, after on_change. An empty
  // write is a barrier that also confirms that no other replica has taken over. `done` may be empty.
  //
  // Errors: Errc::not_coordinator (`as` has ended) and Errc::message_too_large, nothing was
  // written; Errc::request_timed_out, the changes may still be committed.
  //
  // enqueue() may be called under a lock, to fix the order; call kick() after releasing it.
  void enqueue(Leadership as, Changes changes, Done<Status> done);
  void kick();
  void write(Leadership as, Changes changes, Done<Status> done);

  // For a value that this build cannot decode.
  Error undecodable() const;

  // Closes the log, which lets another replica lead, and opens it again a little later.
  void go_offline(Error why);

 private:
  struct Write {
    Leadership as;
    Changes changes;
    Done<Status> done;
    Status status{};
  };
  struct Waiter {
    Done<Status> done;
    Executor::Timer timer;
  };
  // The map of a replica whose log begins after what it has applied.
  struct Reload {
    Offset from;
    TableMap values{};
  };
  // What one read of the log has found.
  struct Progress {
    Offset end{};
    Changes changes{};
    std::uint64_t bytes = 0;
    std::optional<Offset> checkpoint{};  // the last one
    bool foreign = false;                // a record that this Leadership has not written
  };
  // A copy of all keys that the leader is appending.
  struct Rewrite {
    Offset begin;
    std::string next_key{};
  };

  void refuse_stale();
  void post(std::function<void(ReplicatedTable&)> work);
  void post_after(Millis delay, std::function<void(ReplicatedTable&)> work);

  // These require `work_mutex_`.
  Result<void> open_log();
  void reopen_later(const Error& why);
  void on_changed(const Replication& state);
  void step();
  void pause();
  Result<void> catch_up();
  void retry_read();
  Result<void> read_committed(Progress& progress);
  void trim();
  void finish_reload();
  void publish(Changes changes);
  bool take_over(Offset barrier);
  void end_leadership();
  void submit();
  void add_rewrite(TableBatches& batches);
  void complete(const Result<Offset>& end);
  Replicator::OffsetHandler on_result(
      std::function<void(ReplicatedTable&, const Result<Offset>&)> use);

  Context& context_;
  const std::string folder_;
  const Ports ports_;
  const Strand strand_;
  std::atomic<bool> step_posted_{false};

  std::mutex work_mutex_;
  std::shared_ptr<Replicator> replicator_;
  std::optional<Log> log_;
  std::uint64_t openings_ = 0;
  std::optional<Epoch> leading_;  // the epoch in which the replicator says that this replica leads
  Offset next_{};                 // to read
  Offset own_end_{};              // of what this Leadership has submitted
  Offset trim_to_{};              // where the last complete copy begins
  bool trimming_ = false;
  std::uint64_t log_bytes_ = 0;
  std::optional<Reload> reload_;
  std::optional<Rewrite> rewrite_;
  std::uint64_t serial_ = 0;  // results that were requested under an earlier value are ignored
  bool busy_ = false;         // a submission, a barrier or a pause is in progress
  bool retrying_ = false;
  bool has_other_voters_ = false;
  std::vector<Write> in_flight_;
  FindingSlot findings_{context_.findings};

  // `values_`, `leadership_` and `closed_` change under both locks.
  mutable std::mutex mutex_;
  TableMap values_;
  std::uint64_t position_ = 0;
  std::uint64_t reported_ = 0;  // the position for which on_change has returned
  std::optional<Leadership> leadership_;
  std::vector<Write> queue_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, Waiter> waiters_;  // by position and number
  std::uint64_t waiter_count_ = 0;
  bool closed_ = false;
};

}  // namespace varve::inline v0::stream
