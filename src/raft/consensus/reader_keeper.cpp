#include "raft/consensus/reader_keeper.hpp"

#include <algorithm>
#include <string>

namespace varve::inline v0::raft {

std::vector<ReplicaPosition> ReaderKeeper::positions() const {
  std::vector<ReplicaPosition> all;
  for (const ReaderRow& row : stored().table.rows)
    all.push_back({row.name, {row.offset}, {stored().needed_by(row)}});
  return all;
}

bool ReaderKeeper::is_current() const noexcept {
  return engine_.leads() && context_.tail.committed() >= engine_.first_of_term();
}

void ReaderKeeper::on_committed(std::uint64_t index) {
  const ReaderTable* const table = context_.tail.readers_at(index);
  if (table == nullptr) return;
  context_.state.adopt_readers(*table);
  context_.tail.drop_readers(index);
}

// After a forced recovery, an only voter can have a table that is in no entry of its log.
void ReaderKeeper::on_elected() {
  if (!engine_.leads() || engine_.voters() != 1 || !context_.latest_readers().is_used()) return;
  ReaderTable table = context_.latest_readers();
  ++table.version;
  append(std::move(table));
}

void ReaderKeeper::publish() {
  // A restart must know why the finished records are gone.
  if (has_finished_ ? !context_.state.is_durable() : stored().table.version == published_) return;
  context_.log.set_positions(positions());
  published_ = stored().table.version;
  has_finished_ = false;
}

void ReaderKeeper::tick() {
  const std::uint64_t now_ms = context_.host.now_ms();
  if (!stored().table.is_used()) return;
  if (now_ms < check_at_ms_) return;
  check_at_ms_ = now_ms + context_.settings.election_ms;
  if (!engine_.leads()) return;
  // A member whose disk is full cannot store the entry that would let it delete records.
  const std::uint64_t index = std::exchange(checked_index_, context_.tail.committed());
  for (const RaftEngine::Peer& peer : engine_.peers())
    if (peer.id != context_.state->id && peer.stored < index && context_.contacts.responds(peer.id))
      send_table({peer.id, std::string(peer.address), peer.role});
}

void ReaderKeeper::send_table(const Member& to) {
  if (stored().table.is_used()) context_.outbox.send(to, ReaderReport{.table = stored().table});
}

void ReaderKeeper::receive(const Member& from, const ChangeReader& change) {
  if (change.kind == ChangeReader::Kind::commit && lacks_space()) note_finished(change);
  if (!engine_.leads() || changes_.transferring() || append(from.id, change)) return;
  if (from.id != context_.state->id) send_table(from);
}

bool ReaderKeeper::append(std::uint64_t from, ChangeReader change) {
  const ReaderTable& latest = context_.latest_readers();
  if (change.opens_at_start())
    change.offset = std::max(change.offset, context_.log.expired().end.value);
  auto table = changed_table(latest, change, from);
  if (!table || !fits_in_segment(latest, change, context_.tail.last().end_offset)) return false;
  append(*std::move(table));
  return true;
}

// Not through the ProposalQueue: the next change must find this one in the tail.
void ReaderKeeper::append(ReaderTable table) {
  count_appended(table, context_.tail.last().end_offset);
  std::vector<EntryBuffer> alone;
  alone.push_back(EntryBuffer::of_readers(table));
  engine_.append(std::move(alone));
}

// The reader has handled these records, whatever becomes of its commit. If a majority is full,
// only deleting them lets any entry commit again.
void ReaderKeeper::note_finished(const ChangeReader& commit) {
  const ReaderRow* const row = stored().table.find(commit.name);
  if (row == nullptr || !may_commit(*row, commit) ||
      (row->owner == commit.owner && commit.sequence <= row->sequence) ||
      !context_.state->readers.note_finished(*row, commit.offset))
    return;
  has_finished_ = true;
  context_.state.changed();
}

void ReaderKeeper::receive(const ReaderReport& report) {
  if (context_.state->readers.adopt(report.table)) context_.state.changed();
}

}  // namespace varve::inline v0::raft
