// GroupSubmissions: carries appends and barriers from the hosts' threads to the node's thread.
#pragma once

#include <memory>
#include <mutex>
#include <vector>

#include "raft/node/group_origin.hpp"

namespace varve::inline v0::raft {

class GroupSubmissions {
 public:
  using Appended = std::function<void(const Result<OffsetRange>&)>;

  GroupSubmissions(const GroupCore& core, const GroupOrigin& origin)
      : core_(core), origin_(origin) {}

  // By the node's thread. Requests fail with Errc::closed unless it is open.
  void set_open(bool open);
  void fail_queued();  // once it is closed

  // By any thread. See Replicator.
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack);
  void append_async(const ReplicaEntry& batch, Ack ack, Appended done,
                    const Proposal::Conditions& conditions = {});
  Result<void> submit(std::span<const ReplicaEntry> entries, Offset expected_end, Appended done);
  Result<Offset> read_barrier(std::chrono::milliseconds timeout);
  void submit_barrier(Replicator::OffsetHandler done);
  void await_write_quorum(Offset end, Replicator::OffsetHandler done);
  Result<OpenedReader> open_reader(std::string_view name, Offset start, bool is_exact);
  Result<void> commit_reader(std::string_view name, Offset offset);
  void close_reader(std::string_view name) noexcept;
  Result<void> remove_reader(std::string_view name);
  // See NodeControl.
  void append_note(const Note& note, Done<OffsetRange> done);
  void find_note(Done<Note> done);

  // Group::stop() waits for what was posted before it closed this, so the job finds the replica.
  // `may_wait`: see Shared::wake_for_submission.
  bool post_if_open(auto job, bool may_wait = false) {
    const std::lock_guard lock(mutex_);
    if (!open_) return false;
    round_ = nullptr;  // later appends must not overtake the job
    Shared& node = *core_.shared;
    node.inbox->add([this, job = std::move(job)]() mutable {
      core_.drive(job);
      core_.tell_changes(false);
    });
    may_wait ? node.wake_for_submission() : node.inbox->wake();
    return true;
  }

 private:
  using Attempt = std::function<Result<Offset>(std::chrono::milliseconds timeout)>;
  using ReaderCall = std::function<void(Replica&, Done<Offset>)>;

  Result<Offset> await_leader(std::chrono::milliseconds timeout, const Attempt& attempt) const;
  Result<Offset> change_reader(const ReaderCall& call);
  Result<Offset> try_barrier(std::chrono::milliseconds timeout);
  bool expects_leader(const Error& error) const;
  bool queue_if_open(Replica::Proposal& proposal);
  void take_proposals(std::vector<Replica::Proposal>& round);
  void propose(std::vector<Replica::Proposal> proposals);

  const GroupCore& core_;
  const GroupOrigin& origin_;
  std::mutex mutex_;
  std::shared_ptr<std::vector<Replica::Proposal>> round_;  // until the node's thread has looked
  bool open_ = false;
};

}  // namespace varve::inline v0::raft
