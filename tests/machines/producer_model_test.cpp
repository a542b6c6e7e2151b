// ProducerState against the history of its partition, through retries, fencing, failed writes,
// restarts from snapshots, expiry, and a replica that completes its state from another.
#include <array>
#include <limits>
#include <map>
#include <string>

#include "machines/model_run.hpp"
#include "machines/producer_history.hpp"
#include "support/catch.hpp"

namespace varve::test::machines::producer_model {
namespace {

using stream::BatchHeader;
using stream::Clock;
using stream::Errc;
using stream::Millis;
using stream::ProducerState;
using Kind = ProducerEvent::Kind;

constexpr std::int64_t producer_count = 4;

std::string text_of(const stream::ProducerDescription& one) {
  return fmt::format("[{}/{} sequence {} at {} coordinator {} open {}]", one.producer.id,
                     one.producer.epoch, one.last_sequence, one.last_timestamp,
                     one.coordinator_epoch, one.transaction_first_offset);
}

std::string text_of(const stream::AbortedTransaction& one) {
  return fmt::format("[{} {}-{}]", one.producer_id, one.first_offset, one.marker_offset);
}

std::string text_of(const ProducerState::Verdict& verdict) {
  return fmt::format("{} {}", to_text(verdict.status.code), verdict.duplicate_of.value_or(-1));
}

class Model {
 public:
  explicit Model(ModelRun& run) : run_(run) {}

  void run() {
    for (int step = 0; step < 150 && run_.ok(); ++step) {
      run_.pass(Millis(run_.between(1, 20)));
      const std::int64_t id = run_.one_in(2) ? 0 : run_.pick(producer_count);
      const std::uint64_t choice = run_.below(100);
      if (choice < 62)
        produce(id);
      else if (choice < 80)
        end_transaction(run_.pick(producer_count));
      else if (choice < 85)
        take_snapshot();
      else if (choice < 89)
        restart();
      else if (choice < 91)
        expire();
      else if (choice < 96)
        evict();
      else
        replace_by_replica();
      compare();
    }
  }

 private:
  struct Snapshot {
    std::string bytes = ProducerState().encode(0);
    std::size_t events = 0;
    std::int64_t aborts_from = 0;
  };

  std::int64_t end_before(std::size_t index) const {
    while (index > 0 && !events_[index - 1].is_logged()) --index;
    return index == 0 ? 0 : events_[index - 1].header.end_offset();
  }
  std::int64_t end() const { return end_before(events_.size()); }

  // A producer that was deleted has no requests of earlier epochs under way any more.
  stream::ProducerId last_epoch_of(std::int64_t id) const {
    std::int16_t epoch = 0;
    for (const ProducerEvent& event : events_)
      if (event.header.producer.id == id) epoch = std::max(epoch, event.header.producer.epoch);
    return {id, epoch};
  }

  // Mostly the producer's next batch; otherwise a retry, a gap, or another epoch.
  BatchHeader draw_batch(std::int64_t id, const std::optional<KnownProducer>& known) {
    if (known && !known->batches.empty() && run_.one_in(5)) return run_.one_of(known->batches);
    BatchHeader batch;
    batch.producer = known ? known->description.producer : last_epoch_of(id);
    batch.count = 1 + run_.pick(3);
    batch.last_offset_delta = batch.count - 1;
    if ((id != 0) != run_.one_in(20)) batch.attributes = BatchHeader::transactional_bit;
    const std::int32_t any = run_.one_in(2) ? 0 : std::numeric_limits<std::int32_t>::max() - 3;
    batch.base_sequence = known ? known->next_sequence.value_or(any) : any;
    if (run_.one_in(id == 0 ? 80 : 12)) {
      ++batch.producer.epoch;
      batch.base_sequence = 0;
    } else if (known && batch.producer.epoch > 0 && run_.one_in(10)) {
      --batch.producer.epoch;
    }
    if (run_.one_in(10)) batch.base_sequence = wrapped_sequence(batch.base_sequence + 1LL);
    return batch;
  }

  void produce(std::int64_t id) {
    const auto known = known_producer(events_, id);
    const BatchHeader batch = draw_batch(id, known);
    const Clock::time_point sent = Clock::now() - Millis(run_.one_in(4) ? run_.below(400) : 0);
    // A leader judges a batch on a copy of its producer.
    ProducerState staged;
    staged.copy_producer(state_, id);
    const auto verdict = (is_replica_ ? staged : state_).check(batch, sent);
    run_.note("{}/{} sends {}+{}, attributes {}: {}", id, batch.producer.epoch, batch.base_sequence,
              batch.count, batch.attributes, text_of(verdict));
    const auto overtaken = overtaken_.find({id, batch.producer.epoch});
    const bool is_late = overtaken != overtaken_.end() && sent < overtaken->second;
    if (verdict.status.code == Errc::not_enough_replicas) {
      run_.expect(sent < Clock::now(), "a fresh request is never late");
      run_.reach("late batch of an evicted producer", is_late && !known);
      return run_.reach("late batch", is_late);
    }
    run_.expect(!is_late || !verdict.status.ok(), "a batch from before an abort is refused");
    run_.expect_same(text_of(verdict), text_of(expected_verdict(known, batch, window_)), "verdict");
    run_.reach(verdict.duplicate_of ? "duplicate" : to_text(verdict.status.code));
    if (!verdict.status.ok() || verdict.duplicate_of) return;
    run_.reach("sequence wraps", known && known->description.last_sequence > batch.base_sequence &&
                                     known->description.producer == batch.producer);
    run_.reach("window overflows", known && known->batches.size() >= window_);
    if (!is_replica_ && run_.one_in(10)) {
      run_.note("the write is refused");
      run_.reach("refused write");
      events_.push_back({Kind::refused_write, batch, {}, run_.now_ms()});
      return state_.add_failure(batch, run_.now_ms());
    }
    if (!append({Kind::batch, batch})) return;
    state_.note_sender(id, sent);
    overtaken_[{id, batch.producer.epoch}] = sent;
  }

  void end_transaction(std::int64_t id) {
    const auto known = known_producer(events_, id);
    if (id == 0 && (!known || known->description.transaction_first_offset < 0)) return;
    const stream::ProducerDescription now =
        known ? known->description : stream::ProducerDescription{last_epoch_of(id), -1, -1, 0};
    const auto near = [&](int value) {
      return std::max(known ? 0 : value, value + (run_.pick(7) + 4) / 5 - 1);
    };
    BatchHeader header;
    header.producer = {id, static_cast<std::int16_t>(near(now.producer.epoch))};
    header.attributes = BatchHeader::transactional_bit | BatchHeader::control_bit;
    header.count = 1;
    const stream::Marker marker{run_.one_in(2), is_replica_ ? near(now.coordinator_epoch) : 0};
    Errc expected = Errc::none;
    if (header.producer.epoch < now.producer.epoch) expected = Errc::invalid_producer_epoch;
    if (marker.coordinator_epoch < now.coordinator_epoch)
      expected = Errc::transaction_coordinator_fenced;
    const Errc error = state_.check_marker(header.producer, marker.coordinator_epoch).code;
    run_.note("marker for {}/{}, commit {}: {}", id, header.producer.epoch, marker.commit,
              to_text(error));
    run_.expect_same(to_text(error), to_text(expected), "verdict on a marker");
    run_.reach(to_text(error));
    if (error == Errc::none && append({Kind::marker, header, marker}) && !marker.commit)
      overtaken_[{id, header.producer.epoch}] = Clock::now();
  }

  // Returns false if the outcome of the write is unknown, after which the partition restarts.
  bool append(ProducerEvent event) {
    event.header.base_offset = end();
    event.time_ms = run_.now_ms();
    events_.push_back(event);
    if (run_.one_in(40)) {
      run_.reach("write of unknown outcome");
      restart();
      return false;
    }
    replay(state_, events_.size() - 1, events_.size());
    return true;
  }

  void replay(ProducerState& state, std::size_t from, std::size_t until) const {
    for (const ProducerEvent& event : std::span(events_).subspan(from, until - from)) {
      if (!event.is_logged()) continue;
      const auto marker = event.kind == Kind::marker ? std::optional(event.marker) : std::nullopt;
      state.add(event.header, marker, event.time_ms, window_);
    }
  }

  void take_snapshot() {
    run_.note("snapshot at {}", end());
    snapshot_ = {state_.encode(end()), events_.size(), aborts_from_};
  }

  // It may lose the log's last batches and its snapshot, and loses what only memory has held.
  void restart() {
    if (run_.one_in(6)) snapshot_ = {};
    const std::size_t lost = std::min(events_.size() - snapshot_.events, run_.pick(std::size_t{3}));
    events_.resize(events_.size() - lost);
    const auto unsaved = events_.begin() + static_cast<std::ptrdiff_t>(snapshot_.events);
    events_.erase(
        std::stable_partition(unsaved, events_.end(), std::mem_fn(&ProducerEvent::is_logged)),
        events_.end());
    run_.note("restart from {} with a log that ends at {}", end_before(snapshot_.events), end());
    std::int64_t offset = -1;
    auto loaded = ProducerState::decode(snapshot_.bytes, offset);
    if (!run_.expect(loaded && offset == end_before(snapshot_.events), "a snapshot loads")) return;
    run_.reach("snapshot with an open transaction", !loaded->open_transactions().empty());
    state_ = *std::move(loaded);
    replay(state_, snapshot_.events, events_.size());
    aborts_from_ = snapshot_.aborts_from;
    distrust();
  }

  void distrust() {
    state_.distrust_earlier_requests();
    overtaken_.clear();
    for (const auto& one : state_.describe())
      overtaken_[{one.producer.id, one.producer.epoch}] = Clock::now();
  }

  void note_deleted(std::int64_t id) {
    run_.note("producer {} is deleted", id);
    events_.push_back({Kind::deleted, {.producer = {id, 0}}});
    std::erase_if(overtaken_, [&](const auto& one) { return one.first.first == id; });
  }

  static bool is_idle(const std::optional<KnownProducer>& known, std::int64_t since_ms) {
    return known && known->description.transaction_first_offset < 0 &&
           known->description.last_timestamp <= since_ms;
  }

  void expire() {
    const std::int64_t since_ms = run_.now_ms() - run_.pick(200);
    aborts_from_ += run_.pick(end() - aborts_from_ + 1);
    state_.expire(since_ms, aborts_from_);
    for (std::int64_t id = 0; id < producer_count; ++id) {
      if (!is_idle(known_producer(events_, id), since_ms)) continue;
      run_.reach("expiry");
      note_deleted(id);
    }
  }

  // The state may keep any producer, but must keep those that could still retry a batch.
  void evict() {
    const std::int64_t since_ms = run_.now_ms() - run_.pick(20);
    std::size_t count = state_.evict_finished(since_ms);
    for (std::int64_t id = 0; id < producer_count; ++id) {
      const auto known = known_producer(events_, id);
      if (!known || state_.contains(id)) continue;
      run_.expect(is_idle(known, since_ms) &&
                      (known->batches.empty() || !known->wrote_outside_transactions),
                  "only a producer whose transaction has ended is evicted");
      run_.reach("eviction");
      const auto overtaken = overtaken_.extract({id, known->description.producer.epoch});
      note_deleted(id);
      if (overtaken) overtaken_[overtaken.key()] = overtaken.mapped();
      --count;
    }
    run_.expect(count == 0, "evict_finished() returns how many it has deleted");
  }

  // A replica whose log lacks its beginning takes the sequences from another, and then leads.
  void replace_by_replica() {
    if (!is_replica_ || !std::ranges::all_of(events_, &ProducerEvent::is_logged)) return;
    const std::size_t donated =
        events_.size() - std::min(events_.size(), run_.pick(std::size_t{12}));
    const std::size_t start = donated - std::min(donated, run_.pick(std::size_t{6}));
    run_.note("a log from {} is completed at {}", end_before(start), end_before(donated));
    ProducerState donor;
    replay(donor, 0, donated);
    state_ = {};
    state_.reset_sequences();
    replay(state_, start, events_.size());
    run_.expect(state_.is_partial(), "a state that has missed batches is partial");
    state_.complete_from(donor, end_before(donated));
    replay(donor, donated, events_.size());
    state_.take_transactions(donor);
    run_.reach("state from another replica");
    aborts_from_ = 0;
    distrust();
  }

  // Also asks for verdicts, which show the expected sequence and the window of duplicates.
  void compare() {
    std::string actual;
    std::string expected;
    std::int64_t stable = end();
    for (const auto& one : state_.describe()) actual += text_of(one);
    for (std::int64_t id = 0; id < producer_count; ++id) {
      const auto known = known_producer(events_, id);
      if (!known) continue;
      const stream::ProducerDescription& now = known->description;
      expected += text_of(now);
      if (now.transaction_first_offset >= 0)
        stable = std::min(stable, now.transaction_first_offset);
      const std::int32_t next = known->next_sequence.value_or(0);
      std::vector<BatchHeader> probes(
          2, {.producer = now.producer, .base_sequence = next, .count = 9});
      probes[1].base_sequence ^= 1 << 20;
      for (const std::size_t age : {std::size_t{1}, window_, window_ + 1})
        if (age <= known->batches.size())
          probes.push_back(known->batches[known->batches.size() - age]);
      for (const BatchHeader& probe : probes)
        run_.expect_same(text_of(state_.check(probe)),
                         text_of(expected_verdict(known, probe, window_)),
                         "verdict on a probe of " + text_of(now));
    }
    run_.expect_same(actual, expected, "producers");
    run_.expect(state_.stable_offset(end()) == stable, "the oldest open transaction is unstable");
    run_.expect_same(state_.violation(end()).value_or(""), "", "invariant");
    run_.expect(!state_.is_partial(), "the state is complete");
    compare_aborted(0, end());
    const std::int64_t begin = run_.pick(end() + 1);
    compare_aborted(begin, begin + 1 + run_.pick(10));
  }

  void compare_aborted(std::int64_t begin, std::int64_t until) {
    std::string actual;
    std::string expected;
    for (const auto& one : state_.aborted(begin, until)) actual += text_of(one);
    for (const auto& one : aborted_in(events_))
      if (one.marker_offset >= std::max(begin, aborts_from_) && one.first_offset < until)
        expected += text_of(one);
    run_.expect_same(actual, expected, "aborted transactions");
  }

  ModelRun& run_;
  const bool is_replica_ = run_.one_in(2);
  const std::size_t window_ =
      is_replica_ ? ProducerState::replica_window : ProducerState::local_window;
  ProducerState state_;
  Snapshot snapshot_;
  std::vector<ProducerEvent> events_;
  std::int64_t aborts_from_ = 0;  // earlier markers have expired
  // By producer and epoch: a request that was sent before this time must be refused.
  std::map<std::pair<std::int64_t, std::int16_t>, Clock::time_point> overtaken_;
};

TEST_CASE("machines: producer state follows the history of its partition", "[machines]") {
  check_model(1320,
              {"duplicate", to_text(Errc::out_of_order_sequence_number),
               to_text(Errc::invalid_producer_epoch), to_text(Errc::invalid_txn_state),
               to_text(Errc::transaction_coordinator_fenced), "late batch",
               "late batch of an evicted producer", "sequence wraps", "window overflows",
               "refused write", "write of unknown outcome", "snapshot with an open transaction",
               "expiry", "eviction", "state from another replica"},
              [](ModelRun& run) { Model(run).run(); });
}

}  // namespace
}  // namespace varve::test::machines::producer_model
