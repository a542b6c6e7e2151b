// ProposalQueue: a leader's appends, from the request until the acknowledgement.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "raft/consensus/completions.hpp"
#include "raft/consensus/entries.hpp"
#include "raft/consensus/tail.hpp"
#include "raft/consensus/write_quorum.hpp"

namespace varve::inline v0::raft {

struct Proposal {
  EntryBuffer batch;
  Ack ack{};
  Done<OffsetRange> done{};
  // The offset that the batch must get. Uncommitted and queued batches count.
  std::optional<Offset> expected_end{};
  // The term in which it must be appended.
  std::optional<Epoch> expected_epoch{};
  // Those of AppendOptions. Unlike the two above, they fail only this proposal.
  struct Conditions {
    std::optional<Offset> end{};
    std::optional<Epoch> epoch{};
  };
  Conditions conditions{};
  bool may_forward = false;  // with ReplicaSettings::forwards
};

class ProposalQueue {
 public:
  ProposalQueue(const Tail& tail, WriteQuorum& quorum, Completions& completions) noexcept
      : tail_(tail), quorum_(quorum), completions_(completions) {}

  // Returns why the expectations of `proposals`, appended in order in `term`, are not met.
  std::optional<Error> check(const std::vector<Proposal>& proposals, std::uint64_t term) const;
  void push(Proposal proposal);
  // Queues it, or fails it with Errc::conflict if its conditions do not hold.
  void push_if(Proposal proposal, std::uint64_t term);

  bool has_queued() const noexcept { return !queue_.empty(); }
  // Returns the next batches. The caller must append them to the tail at once.
  std::vector<EntryBuffer> take();

  // Whether any appended entry is uncommitted.
  bool has_waiting() const noexcept { return !waiting_.empty(); }
  bool waits_for(Ack ack) const noexcept;
  // The local log has the entries up to `last_index`, as safely as `ack` says.
  void stored(std::uint64_t last_index, Ack ack);
  void committed(std::uint64_t last_index, std::uint64_t now_ms);

  // Fails the proposals that were not appended.
  void fail_queued(const Error& error);
  // Fails those that were with Errc::indeterminate. They still count for has_waiting().
  void abandon_waiting(const char* why);
  void clear_waiting() noexcept { waiting_.clear(); }

 private:
  struct Waiting {
    Ack ack{};
    Done<OffsetRange> done{};  // null: completed
    std::uint64_t index = 0;
    OffsetRange range{};
  };

  std::uint64_t end_offset() const;  // after the queued batches
  void acknowledge(Waiting& one);

  const Tail& tail_;
  WriteQuorum& quorum_;
  Completions& completions_;
  std::deque<Proposal> queue_;
  std::uint64_t queued_records_ = 0;
  std::deque<Waiting> waiting_;  // by index
};

}  // namespace varve::inline v0::raft
