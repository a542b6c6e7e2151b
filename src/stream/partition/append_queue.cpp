#include "stream/partition/append_queue.hpp"

#include <iterator>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "stream/partition/transaction_checks.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::size_t round_bytes_max = 16u << 20;
constexpr std::chrono::seconds retries_expected_for{3};

}  // namespace

AppendRound AppendQueue::take(
    const ProducerState& committed, std::int64_t end, std::int32_t leader_epoch,
    std::vector<Confirmation>& ask, const std::function<Status(ProducerId)>& admit,
    const std::function<Status(const QueuedAppend&, std::size_t)>& has_space) {
  AppendRound round{end};
  round.requests.reserve(waiting_.size());
  ProducerState staged;  // only the producers of this round
  std::set<std::int64_t> held;
  std::size_t size = 0;
  for (QueuedAppend& request : std::exchange(waiting_, {})) {
    BatchHeader& header = request.batch.header;
    const std::int64_t producer = header.producer.id;
    staged.copy_producer(committed, producer);
    std::optional<ProducerState::Verdict> verdict;
    if (size < round_bytes_max && request.marker)
      verdict = judge_marker(request, staged);
    else if (size < round_bytes_max && !held.contains(producer))
      verdict = judge_batch(request, staged, ask);
    if (!verdict) {
      held.insert(producer);
      waiting_.push_back(std::move(request));
      continue;
    }
    request.verdict = *std::move(verdict);
    if (admit && request.is_appended() && !request.marker && !staged.contains(producer))
      request.verdict.status = admit(header.producer);
    if (has_space && request.is_appended() && !request.marker) {
      request.verdict.status = has_space(request, size);
      if (!request.verdict.status.ok()) expect_retries();
    }
    if (request.is_appended()) {
      header.base_offset = end;
      place_batch(request.batch.batch().data(), end, leader_epoch);
      staged.add(header, request.marker, request.batch.base_time_ms, ProducerState::replica_window);
      staged.note_sender(producer, request.sent_after);
      end = header.end_offset();
      size += header.size;
    }
    round.requests.push_back(std::move(request));
  }
  std::erase_if(asked_, [&](const auto& item) { return !held.contains(item.first); });
  return round;
}

ProducerState::Verdict AppendQueue::judge_marker(const QueuedAppend& request,
                                                 const ProducerState& staged) {
  const ProducerId producer = request.batch.header.producer;
  if (const auto& expected = request.only_if) {
    const auto now = staged.describe(producer.id).value_or(ProducerDescription());
    if (now.producer != expected->producer || now.last_sequence != expected->last_sequence ||
        now.transaction_first_offset != expected->transaction_first_offset)
      return {{Errc::invalid_txn_state, "the transaction has changed"}};
  }
  Status status = staged.check_marker(producer, request.marker->coordinator_epoch);
  // The coordinator may have confirmed the very transaction that this marker ends.
  if (status.ok()) asked_.erase(producer.id);
  return {std::move(status)};
}

std::optional<ProducerState::Verdict> AppendQueue::judge_batch(const QueuedAppend& request,
                                                               const ProducerState& staged,
                                                               std::vector<Confirmation>& ask) {
  using Verdict = ProducerState::Verdict;
  const BatchHeader& batch = request.batch.header;
  const ProducerId producer = batch.producer;
  Verdict verdict = staged.check(batch, request.sent_after);
  if (producer.id < 0 || !verdict.status.ok() || verdict.duplicate_of) return verdict;
  const auto known = staged.describe(producer.id);
  const bool has_written = known && known->last_sequence >= 0;
  if (!has_written && batch.base_sequence != 0 && Clock::now() < retries_until_) {
    return Verdict{{Errc::leader_not_available,
                    fmt::format("the batches of producer {} before sequence {} have not arrived",
                                producer.id, batch.base_sequence)}};
  }
  const bool is_open = known && known->producer == producer && known->transaction_first_offset >= 0;
  if (!batch.transactional() || is_open) return verdict;
  if (!request.transactional_id.empty()) verdict.status = check_transaction_start(staged, batch);
  if (!verdict.status.ok()) return verdict;

  Asked& asked = asked_[producer.id];
  if (asked.question.producer != producer) {
    asked = {{producer, ++tickets_, joins_transaction(batch) ? request.transactional_id : ""}};
    ask.push_back(asked.question);
  }
  if (!asked.result) return std::nullopt;
  const Errc result = *asked.result;
  asked_.erase(producer.id);
  if (result == Errc::none) return verdict;
  verdict.status = unconfirmed_status(result);
  if (verdict.status.code == Errc::not_enough_replicas) expect_retries();
  return verdict;
}

void AppendQueue::put_back(AppendRound round) {
  waiting_.insert(waiting_.begin(), std::make_move_iterator(round.requests.begin()),
                  std::make_move_iterator(round.requests.end()));
  asked_.clear();  // the log may hold markers that this queue has not seen
}

std::vector<QueuedAppend> AppendQueue::take_all() {
  asked_.clear();
  return std::exchange(waiting_, {});
}

void AppendQueue::confirm(const Confirmation& asked, Errc result) {
  const auto found = asked_.find(asked.producer.id);
  if (found != asked_.end() && found->second.question.ticket == asked.ticket)
    found->second.result = result;
}

void AppendQueue::expect_retries() { retries_until_ = Clock::now() + retries_expected_for; }

}  // namespace varve::inline v0::stream
