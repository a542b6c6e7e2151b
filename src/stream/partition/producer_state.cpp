#include "stream/partition/producer_state.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "varve/detail/base/checksum.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::int32_t sequence_unknown = -2;

// Sequences wrap to 0 after the greatest 32-bit signed number.
std::int32_t sequence_after(std::int32_t sequence, std::int32_t count) {
  return static_cast<std::int32_t>((std::int64_t{sequence} + count) & 0x7FFF'FFFF);
}

// Nothing in a batch names its transaction. Clients retry this code, and an abandoned connection
// does not.
Status late_batch_status(std::int64_t producer_id) {
  return {
      Errc::not_enough_replicas,
      fmt::format("the batch may belong to an earlier transaction of producer {}; send it again",
                  producer_id)};
}

}  // namespace

ProducerState::Verdict ProducerState::check(const BatchHeader& batch,
                                            const SentAfter& sent_after) const {
  const auto found = producers_.find(batch.producer.id);
  if (found == producers_.end()) {
    if (batch.producer.id <= evicted_id_max_ && sent_after && *sent_after < evicted_at_)
      return {late_batch_status(batch.producer.id)};
    return {};
  }
  const Entry& entry = found->second;
  if (batch.producer.epoch < entry.epoch) {
    return {{Errc::invalid_producer_epoch,
             fmt::format("producer {} has epoch {}, not {}", batch.producer.id, entry.epoch,
                         batch.producer.epoch)}};
  }
  const bool same_epoch = batch.producer.epoch == entry.epoch;
  if (same_epoch && sent_after && *sent_after < entry.requests_from) {
    return {late_batch_status(batch.producer.id)};
  }
  for (const Batch& known : entry.batches) {
    if (same_epoch && known.first_sequence == batch.base_sequence && known.count == batch.count)
      return {{}, known.base_offset};
  }
  const std::int32_t expected =
      same_epoch || entry.next_sequence == sequence_unknown ? entry.next_sequence : 0;
  if (expected >= 0 && batch.base_sequence != expected) {
    return {{Errc::out_of_order_sequence_number,
             fmt::format("producer {} sent sequence {}, but {} is next", batch.producer.id,
                         batch.base_sequence, expected)}};
  }
  if (entry.transaction_first_offset >= 0 && !batch.transactional())
    return {{Errc::invalid_txn_state, "a write outside the producer's open transaction"}};
  return {};
}

Status ProducerState::check_marker(ProducerId producer, std::int32_t coordinator_epoch) const {
  const auto found = producers_.find(producer.id);
  if (found == producers_.end()) return {};
  const Entry& entry = found->second;
  if (coordinator_epoch < entry.coordinator_epoch) {
    return {Errc::transaction_coordinator_fenced,
            fmt::format("the coordinator's epoch is {}, not {}", entry.coordinator_epoch,
                        coordinator_epoch)};
  }
  if (producer.epoch >= entry.epoch) return {};
  return {Errc::invalid_producer_epoch, fmt::format("producer {} has epoch {}, not {}", producer.id,
                                                    entry.epoch, producer.epoch)};
}

ProducerState::Entry& ProducerState::entry_at_epoch(ProducerId producer, std::int64_t now_ms) {
  Entry& entry = producers_[producer.id];
  if (producer.epoch > entry.epoch) {
    entry.next_sequence = entry.epoch < 0 ? -1 : 0;
    const bool may_be_evicted = entry.epoch < 0 && producer.id <= evicted_id_max_;
    entry.epoch = producer.epoch;
    entry.batches.clear();
    entry.requests_from = may_be_evicted ? evicted_at_ : Clock::time_point::min();
  }
  entry.last_write_ms = now_ms;
  return entry;
}

void ProducerState::add_batch(const BatchHeader& batch, std::int64_t now_ms, std::size_t window) {
  if (batch.producer.id < 0) return;
  const std::size_t known = producers_.size();
  Entry& entry = entry_at_epoch(batch.producer, now_ms);
  if (entry.transaction_first_offset < 0)
    entry.has_one_transaction = batch.transactional() && producers_.size() > known;
  if (entry.batches.size() >= window) entry.batches.erase(entry.batches.begin());
  entry.batches.push_back({batch.base_sequence, batch.count, batch.base_offset});
  entry.next_sequence = sequence_after(batch.base_sequence, batch.count);
  if (batch.transactional() && entry.transaction_first_offset < 0) {
    entry.transaction_first_offset = batch.base_offset;
    open_[batch.base_offset] = batch.producer.id;
  }
}

void ProducerState::add_marker(const BatchHeader& header, Marker marker, std::int64_t now_ms) {
  const bool is_new = !contains(header.producer.id);
  Entry& entry = entry_at_epoch(header.producer, now_ms);
  if (is_new) entry.has_one_transaction = true;
  entry.coordinator_epoch = std::max(entry.coordinator_epoch, marker.coordinator_epoch);
  if (!marker.commit) entry.requests_from = Clock::now();
  const std::int64_t first = std::exchange(entry.transaction_first_offset, -1);
  if (first < 0) return;
  open_.erase(first);
  if (marker.commit) return;
  aborted_.push_back(
      {{header.producer.id, first}, header.base_offset, stable_offset(header.base_offset + 1)});
}

bool ProducerState::has_coordinator_epochs() const {
  return std::any_of(producers_.begin(), producers_.end(),
                     [](const auto& item) { return item.second.coordinator_epoch != 0; });
}

void ProducerState::note_sender(std::int64_t producer_id, const SentAfter& sent_after) {
  const auto found = sent_after ? producers_.find(producer_id) : producers_.end();
  if (!sent_after || found == producers_.end()) return;
  found->second.requests_from = std::max(found->second.requests_from, *sent_after);
}

void ProducerState::distrust_earlier_requests() {
  const Clock::time_point now = Clock::now();
  for (auto& [id, entry] : producers_) entry.requests_from = now;
}

void ProducerState::add_failure(const BatchHeader& batch, std::int64_t now_ms) {
  if (batch.producer.id < 0) return;
  entry_at_epoch(batch.producer, now_ms).next_sequence = batch.base_sequence;
}

void ProducerState::reset_sequences() {
  for (auto& [id, entry] : producers_) entry.next_sequence = sequence_unknown;
  partial_ = true;
}

// Transactions are left as they are: they depend on where this replica's log begins.
void ProducerState::complete_from(const ProducerState& other, std::int64_t offset) {
  for (const auto& [id, theirs] : other.producers_) {
    Entry& own = producers_[id];
    own.coordinator_epoch = std::max(own.coordinator_epoch, theirs.coordinator_epoch);
    own.last_write_ms = std::max(own.last_write_ms, theirs.last_write_ms);
    own.has_one_transaction = false;
    // This state has seen only the marker that began the epoch, and took the producer for a new one.
    if (own.epoch > theirs.epoch && own.next_sequence == -1) own.next_sequence = 0;
    if (own.epoch > theirs.epoch) continue;
    std::erase_if(own.batches, [&](const Batch& batch) { return batch.base_offset < offset; });
    if (own.batches.empty()) own.next_sequence = theirs.next_sequence;
    own.epoch = theirs.epoch;
    own.batches.insert(own.batches.begin(), theirs.batches.begin(), theirs.batches.end());
    if (own.batches.size() > replica_window)
      own.batches.erase(own.batches.begin(), own.batches.end() - std::ptrdiff_t{replica_window});
  }
  partial_ = false;
  distrust_earlier_requests();
}

void ProducerState::take_transactions(const ProducerState& replayed) {
  open_ = replayed.open_;
  aborted_ = replayed.aborted_;
  for (auto& [id, entry] : producers_) entry.transaction_first_offset = -1;
  for (const auto& [first_offset, id] : open_) {
    copy_producer(replayed, id);
    producers_[id].transaction_first_offset = first_offset;
  }
}

bool ProducerState::ends_with(const BatchHeader& marker) const {
  const auto found = producers_.find(marker.producer.id);
  if (found == producers_.end() || found->second.epoch > marker.producer.epoch) return false;
  const std::vector<Batch>& batches = found->second.batches;
  return batches.empty() || batches.back().base_offset < marker.base_offset;
}

void ProducerState::copy_producer(const ProducerState& from, std::int64_t producer_id) {
  evicted_id_max_ = std::max(evicted_id_max_, from.evicted_id_max_);
  evicted_at_ = std::max(evicted_at_, from.evicted_at_);
  const auto found = from.producers_.find(producer_id);
  if (found != from.producers_.end()) producers_.try_emplace(producer_id, found->second);
}

void ProducerState::expire(std::int64_t idle_since_ms, std::int64_t log_start) {
  std::erase_if(producers_, [&](const auto& item) {
    return item.second.transaction_first_offset < 0 && item.second.last_write_ms <= idle_since_ms;
  });
  while (!aborted_.empty() && aborted_.front().marker_offset < log_start) aborted_.pop_front();
}

std::size_t ProducerState::evict_finished(std::int64_t ended_by_ms) {
  const std::size_t count = std::erase_if(producers_, [&](const auto& item) {
    const Entry& entry = item.second;
    const bool is_finished = entry.has_one_transaction && entry.transaction_first_offset < 0 &&
                             entry.last_write_ms <= ended_by_ms;
    if (is_finished) evicted_id_max_ = std::max(evicted_id_max_, item.first);
    return is_finished;
  });
  if (count != 0) evicted_at_ = Clock::now();
  return count;
}

std::int64_t ProducerState::stable_offset(std::int64_t limit) const {
  return open_.empty() ? limit : std::min(limit, open_.begin()->first);
}

std::vector<AbortedTransaction> ProducerState::aborted(std::int64_t begin, std::int64_t end) const {
  std::vector<AbortedTransaction> found;
  auto at = std::partition_point(aborted_.begin(), aborted_.end(),
                                 [&](const Aborted& one) { return one.marker_offset < begin; });
  for (; at != aborted_.end(); ++at) {
    if (at->transaction.first_offset < end)
      found.push_back(
          {at->transaction.producer_id, at->transaction.first_offset, at->marker_offset});
    if (at->stable_offset >= end) break;
  }
  return found;
}

bool ProducerState::is_aborted(std::int64_t producer_id, std::int64_t offset) const {
  return std::ranges::count(aborted(offset, offset + 1), producer_id,
                            &AbortedTransaction::producer_id) != 0;
}

std::optional<ProducerDescription> ProducerState::describe(std::int64_t producer_id) const {
  const auto found = producers_.find(producer_id);
  if (found == producers_.end()) return std::nullopt;
  const Entry& entry = found->second;
  const std::int32_t last =
      entry.batches.empty()
          ? -1
          : sequence_after(entry.batches.back().first_sequence, entry.batches.back().count - 1);
  return ProducerDescription{{producer_id, entry.epoch},
                             last,
                             entry.last_write_ms,
                             entry.coordinator_epoch,
                             entry.transaction_first_offset};
}

std::vector<ProducerDescription> ProducerState::describe() const {
  std::vector<ProducerDescription> all;
  for (const auto& [id, entry] : producers_)
    if (const auto one = describe(id)) all.push_back(*one);
  return all;
}

std::vector<ProducerDescription> ProducerState::open_transactions() const {
  std::vector<ProducerDescription> all;
  for (const auto& [first_offset, id] : open_)
    if (const auto one = describe(id)) all.push_back(*one);
  return all;
}

std::optional<std::string_view> ProducerState::violation(std::int64_t end_offset,
                                                         std::int64_t producer_id) const {
  if (!open_.empty() && open_.rbegin()->first >= end_offset)
    return "open transactions begin below the end of the log";
  if (!aborted_.empty() && aborted_.back().marker_offset >= end_offset)
    return "markers are below the end of the log";
  const auto found = producers_.find(producer_id);
  if (found == producers_.end()) return std::nullopt;
  const Entry& entry = found->second;
  if (!entry.batches.empty() && entry.batches.back().base_offset >= end_offset)
    return "a producer's batches are below the end of the log";
  if (entry.transaction_first_offset < 0) return std::nullopt;
  const auto open = open_.find(entry.transaction_first_offset);
  if (open == open_.end() || open->second != producer_id)
    return "each open transaction holds back the last stable offset";
  return std::nullopt;
}

std::optional<std::string_view> ProducerState::violation(std::int64_t end_offset) const {
  if (const auto rule = violation(end_offset, -1)) return rule;
  std::size_t open = 0;
  for (const auto& [id, entry] : producers_) {
    if (const auto rule = violation(end_offset, id)) return rule;
    if (entry.transaction_first_offset >= 0) ++open;
  }
  if (open != open_.size()) return "each open transaction has a producer";
  std::int64_t previous = -1;
  for (const Aborted& one : aborted_) {
    if (one.marker_offset <= std::max(previous, one.transaction.first_offset))
      return "a marker follows its transaction and all earlier markers";
    previous = one.marker_offset;
  }
  return std::nullopt;
}

std::string ProducerState::encode(std::int64_t end_offset) const {
  WireWriter out = WireWriter::versioned();
  out.i64(end_offset).count(producers_.size());
  for (const auto& [id, entry] : producers_) {
    out.i64(id).i16(entry.epoch).i32(entry.next_sequence).i64(entry.last_write_ms);
    out.i64(entry.transaction_first_offset).count(entry.batches.size());
    for (const Batch& batch : entry.batches)
      out.i32(batch.first_sequence).i32(batch.count).i64(batch.base_offset);
  }
  out.count(aborted_.size());
  for (const Aborted& one : aborted_) {
    out.i64(one.transaction.producer_id).i64(one.transaction.first_offset);
    out.i64(one.marker_offset).i64(one.stable_offset);
  }
  if (partial_ || has_coordinator_epochs()) {
    out.flag(partial_);
    for (const auto& [id, entry] : producers_) out.i32(entry.coordinator_epoch);
  }
  const std::string body = out.take();
  return body + WireWriter().i64(static_cast<std::int64_t>(detail::checksum(bytes(body)))).take();
}

std::optional<ProducerState> ProducerState::decode(std::string_view snapshot,
                                                   std::int64_t& end_offset) {
  if (snapshot.size() < sizeof(std::uint64_t)) return std::nullopt;
  const std::string_view body = snapshot.substr(0, snapshot.size() - sizeof(std::uint64_t));
  if (load_be<std::uint64_t>(bytes(snapshot).data() + body.size()) != detail::checksum(bytes(body)))
    return std::nullopt;
  WireReader in = WireReader::versioned(body);
  ProducerState state;
  end_offset = in.i64();
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left) {
    const std::int64_t id = in.i64();
    Entry& entry = state.producers_[id] = {in.i16(), in.i32(), in.i64(), in.i64()};
    for (std::size_t batches = in.count(); batches > 0 && in.ok(); --batches)
      entry.batches.push_back({in.i32(), in.i32(), in.i64()});
    if (entry.transaction_first_offset >= 0) state.open_[entry.transaction_first_offset] = id;
  }
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
    state.aborted_.push_back({{in.i64(), in.i64()}, in.i64(), in.i64()});
  if (!in.done()) {
    state.partial_ = in.flag();
    for (auto& [id, entry] : state.producers_) entry.coordinator_epoch = in.i32();
  }
  if (!in.done()) return std::nullopt;
  return state;
}

}  // namespace varve::inline v0::stream
