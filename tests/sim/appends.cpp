// The clients of a simulated group: appends, conditional appends, read barriers and waits for the
// write quorum, and what must hold for their results.
#include <string>
#include <system_error>

#include "varve/detail/store/batch_packer.hpp"
#include "world.hpp"

namespace varve::sim {

// For callbacks: the replica catches their exceptions, so step() throws this one.
void World::report(std::string violation) {
  if (lie_.empty()) lie_ = std::move(violation);
}

void World::append() {
  if (now > quiet_) return;
  // After the faults only progress matters.
  constexpr std::uint64_t calm_us = 20000;
  const std::uint64_t every = std::max(weather_.append_every_us, calm_ ? calm_us : 0);
  at(now + random_.between(1, 2 * every), [this] { append(); });
  if (clients_pause_) return;
  Node* const leader = any_leader();
  if (leader == nullptr || leader->shunned) return;
  fit_write_quorum(*leader);
  if (plan_.forwards && random_.one_in(2)) return call_any_replica();
  if (random_.one_in(6)) {
    leader->replica->read_barrier([this, least = acknowledged_end_](const Result<Offset>& end) {
      if (end && end->value < least)
        report("a read would miss what was acknowledged before: " + std::to_string(end->value) +
               " < " + std::to_string(least));
    });
    return;
  }
  if (write_quorum_ > 1 && random_.one_in(10)) await_quorum(*leader);
  propose(*leader);
  check(*leader);
}

// As an operator would, lowers the write quorum when fewer members than that still exist.
void World::fit_write_quorum(const Node& leader) {
  if (write_quorum_ <= 1) return;
  unsigned existing = 0;
  for (const Member& member : leader.replica->members())
    for (const auto& node : nodes_)
      if (member.role != MemberRole::spare && node->id == member.id && !node->gone) ++existing;
  if (existing >= write_quorum_) return;
  write_quorum_ = existing;
  say("the write quorum is " + std::to_string(write_quorum_));
  for (const auto& node : nodes_)
    if (node->runs()) node->replica->set_write_quorum(write_quorum_);
}

// A conditional append expects the end of the leader's log, which misses the batches that it has
// queued, or one record less.
void World::propose(Node& leader) {
  if (!leader.runs() || leader.shunned) return;
  std::optional<Offset> expected_end;
  bool must_fit = false;
  if (random_.one_in(4)) {
    const std::uint64_t end = leader.replica->tail().last().end_offset;
    const bool stale = end > 0 && random_.one_in(4);
    expected_end = Offset{stale ? end - 1 : end};
    must_fit = !stale && leader.unanswered == 0 && !plan_.forwards;
  }
  std::vector<Replica::Proposal> proposals;
  for (std::uint64_t count = random_.one_in(8) ? 3 : 1; count > 0; --count)
    proposals.push_back(make_proposal(leader, expected_end, must_fit));
  leader.replica->append(std::move(proposals));
}

// Advances `expected_end` over the batch.
Replica::Proposal World::make_proposal(Node& leader, std::optional<Offset>& expected_end,
                                       bool must_fit) {
  std::vector<std::string> values(random_.one_in(5) ? random_.between(2, 5) : 1);
  for (std::string& value : values)
    value = std::to_string(next_value_++) + std::string(random_.below(300), '.');
  Batch batch{{}, {static_cast<std::uint32_t>(leader.replica->term())}, expected_end, must_fit};
  std::vector<Record> records;
  std::vector<detail::RecordSize> sizes;
  std::uint64_t total_bytes = 0;
  for (const std::string& value : values) {
    Record& record = records.emplace_back();
    record.value = bytes(value);
    give_key(record);
    sizes.push_back(detail::measure(record));
    total_bytes += sizes.back().total;
    batch.values.push_back(
        fingerprint(record.key, record.value, record.timestamp.value_or(Timestamp())));
  }
  detail::BatchPacker packer;
  packer.pack_stored(records, sizes, total_bytes, static_cast<std::int64_t>(leader.now_ms()));
  const ReplicaEntry entry{
      {}, static_cast<std::uint32_t>(records.size()), packer.check(), packer.body()};
  if (expected_end) expected_end = *expected_end + records.size();
  ++leader.unanswered;
  return {raft::EntryBuffer(entry), Ack::quorum,
          [this, &leader, batch](const Result<OffsetRange>& range) {
            --leader.unanswered;
            note_result(batch, range);
          },
          batch.expected_end};
}

void World::note_result(const Batch& batch, const Result<OffsetRange>& range) {
  trace(4, range ? range->begin.value : 0);
  if (!range) {
    if (range.error() == Errc::indeterminate)
      ++unknown_;
    else
      refused_.insert(batch.values.begin(), batch.values.end());
    if (range.error().code() != std::errc::resource_unavailable_try_again) return;
    ++outcome.conflicts;
    if (batch.must_fit || !batch.expected_end)
      report("an append was refused although the log ends where it expected");
    return;
  }
  if (range->end - range->begin != batch.values.size())
    report("a batch got another number of offsets");
  if (batch.expected_end && range->begin != *batch.expected_end)
    report("a batch expected offset " + std::to_string(batch.expected_end->value) + " and got " +
           std::to_string(range->begin.value));
  check_write_quorum(range->end, batch.epoch);
  for (std::size_t i = 0; i < batch.values.size(); ++i)
    acknowledged_.push_back({range->begin.value + i, batch.values[i], batch.epoch});
  acknowledged_end_ = std::max(acknowledged_end_, range->end.value);
  outcome.acknowledged += batch.values.size();
}

// Waits for the leader's last entry, as the retry of a batch that is already appended does.
void World::await_quorum(Node& leader) {
  const raft::Tail& tail = leader.replica->tail();
  const Offset end{tail.last().end_offset};
  const Epoch epoch{static_cast<std::uint32_t>(*tail.term_of(*tail.first_reaching(end.value)))};
  leader.replica->await_write_quorum(end, [this, end, epoch](const Result<void>& reached) {
    if (reached) check_write_quorum(end, epoch);
  });
}

// A disk that was lost afterwards still counts.
void World::check_write_quorum(Offset end, Epoch epoch) {
  if (write_quorum_ <= 1 || plan_.forgive_lies) return;
  ++outcome.quorum_checks;
  const auto disks = std::count_if(nodes_.begin(), nodes_.end(),
                                   [&](const auto& node) { return node->has_stored(end, epoch); });
  if (disks < static_cast<std::ptrdiff_t>(write_quorum_))
    report("the records below offset " + std::to_string(end.value) + " are acknowledged with " +
           std::to_string(disks) + " of " + std::to_string(write_quorum_) + " copies");
}

void World::check_refused() const {
  for (std::size_t offset = 0; offset < agreed_.size(); ++offset)
    if (refused_.contains(agreed_[offset]))
      violate("offset " + std::to_string(offset) + " holds a record whose append was refused");
}

}  // namespace varve::sim
