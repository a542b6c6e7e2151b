#include "raft/consensus/proposal_queue.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "raft/consensus/write_queue.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {
namespace {

std::uint32_t records_in(const Proposal& proposal) noexcept {
  return records_of({0, entry_command, proposal.batch.bytes()});
}

}  // namespace

std::uint64_t ProposalQueue::end_offset() const {
  return tail_.last().end_offset + queued_records_;
}

std::optional<Error> ProposalQueue::check(const std::vector<Proposal>& proposals,
                                          std::uint64_t term) const {
  std::uint64_t end = end_offset();
  for (const Proposal& one : proposals) {
    if (one.expected_epoch && one.expected_epoch->value != term)
      return Error(Errc::not_leader, "this replica leads in epoch " + std::to_string(term) +
                                         ", not in " + std::to_string(one.expected_epoch->value));
    if (one.expected_end && one.expected_end->value != end)
      return detail::make_error(std::make_error_code(std::errc::resource_unavailable_try_again),
                                "the log ends at offset " + std::to_string(end) + ", not at " +
                                    std::to_string(one.expected_end->value),
                                {.actual_end = Offset{end}});
    end += records_in(one);
  }
  return std::nullopt;
}

void ProposalQueue::push_if(Proposal proposal, std::uint64_t term) {
  const Proposal::Conditions& wanted = proposal.conditions;
  const std::uint64_t end = end_offset();
  std::string why;
  if (wanted.epoch && wanted.epoch->value != term)
    why = "expected_epoch is " + std::to_string(wanted.epoch->value) +
          " but the leader is in epoch " + std::to_string(term);
  else if (wanted.end && wanted.end->value != end)
    why = "expected_end is " + std::to_string(wanted.end->value) +
          " but the leader's log ends at " + std::to_string(end);
  if (why.empty()) return push(std::move(proposal));
  const Error error = detail::make_error(
      Errc::conflict, why + "; read the new records before you retry", {.actual_end = Offset{end}});
  completions_.post([done = std::move(proposal.done), error] { done(error); });
}

void ProposalQueue::push(Proposal proposal) {
  queue_.push_back(std::move(proposal));
  queued_records_ += records_in(queue_.back());
}

std::vector<EntryBuffer> ProposalQueue::take() {
  constexpr std::size_t entries_max = 256;
  std::size_t count = 0;
  for (std::uint64_t bytes = 0;
       count < std::min(queue_.size(), entries_max) && bytes < batch_bytes_max; ++count)
    bytes += queue_[count].batch.size();
  // Everything that can throw comes before the first proposal is moved.
  std::vector<EntryBuffer> batches;
  batches.reserve(count);
  const std::size_t earlier = waiting_.size();
  waiting_.resize(earlier + count);
  Offset end{tail_.last().end_offset};
  for (std::size_t i = 0; i < count; ++i) {
    Proposal& next = queue_.front();
    const OffsetRange range{end, end + records_in(next)};
    end = range.end;
    queued_records_ -= records_in(next);
    waiting_[earlier + i] = {next.ack, std::move(next.done), tail_.last_index() + i + 1, range};
    batches.push_back(std::move(next.batch));
    queue_.pop_front();
  }
  return batches;
}

bool ProposalQueue::waits_for(Ack ack) const noexcept {
  return std::any_of(waiting_.begin(), waiting_.end(),
                     [&](const Waiting& one) { return one.done && one.ack == ack; });
}

void ProposalQueue::acknowledge(Waiting& one) {
  completions_.post([done = std::exchange(one.done, nullptr), range = one.range] { done(range); });
}

void ProposalQueue::stored(std::uint64_t last_index, Ack ack) {
  for (Waiting& one : waiting_) {
    if (one.index > last_index) break;
    if (one.done && one.ack <= ack) acknowledge(one);
  }
}

void ProposalQueue::committed(std::uint64_t last_index, std::uint64_t now_ms) {
  for (; !waiting_.empty() && waiting_.front().index <= last_index; waiting_.pop_front()) {
    Waiting& first = waiting_.front();
    if (!first.done) continue;
    if (first.ack != Ack::quorum || !quorum_.delays() || first.range.empty()) {
      acknowledge(first);
      continue;
    }
    quorum_.wait(first.index, now_ms,
                 [done = std::exchange(first.done, nullptr),
                  range = first.range](const Result<void>& reached) {
                   done(reached ? Result<OffsetRange>(range) : reached.error());
                 });
  }
}

void ProposalQueue::fail_queued(const Error& error) {
  queued_records_ = 0;
  for (Proposal& one : std::exchange(queue_, {}))
    completions_.post([done = std::move(one.done), error] { done(error); });
}

void ProposalQueue::abandon_waiting(const char* why) {
  for (Waiting& one : waiting_)
    if (one.done)
      completions_.post([done = std::exchange(one.done, nullptr), why] {
        done(Error(Errc::indeterminate, why));
      });
}

}  // namespace varve::inline v0::raft
