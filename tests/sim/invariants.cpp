// What must hold whatever happens.
#include "world.hpp"

namespace varve::sim {
namespace {

// No other member can be elected, so every entry on its disk is committed.
bool is_sole_voter(const Replica& leader) {
  const Members members = leader.members();
  return std::count_if(members.begin(), members.end(),
                       [](const Member& one) { return one.role == MemberRole::voter; }) == 1;
}

}  // namespace

// A lie loses nothing by itself, but sooner or later: here it shows at once. The engine is on the
// stack, which no exception may pass: step() throws it.
void World::check_said(const Node& from, const Node& to, const raft::Message& said) {
  if (plan_.forgive_lies || !lie_.empty()) return;
  const auto lies = [&](const char* what) { lie_ = from.address() + what; };
  const raft::Tail& has = from.replica->tail();
  if (const auto* vote = said.get_if<raft::RequestVote>()) {
    if (vote->last_index > from.replica->stored())
      lies(" stands for election with entries that are not stored");
  }
  if (const auto* stored = said.get_if<raft::AppendResult>()) {
    if (stored->rejected != 0 || !to.runs() || !to.replica->leads() ||
        stored->term != to.replica->term())
      return;
    const raft::Tail& leaders = to.replica->tail();
    const auto own = has.term_of(stored->last_index);
    const auto theirs = leaders.term_of(stored->last_index);
    if (stored->last_index > leaders.last_index() || (own && theirs && own != theirs))
      lies(" acknowledges entries that the leader does not have");
    if (has.last_index() == leaders.last_index() && own && own == theirs &&
        stored->last_index == has.last_index() && from.replica->members() != to.replica->members())
      lies(" has the leader's entries, and goes by other members");
  }
}

// Only truncating deletes records. A replica that catches up from a truncated log receives every
// record that the source still stores, so it starts where the source's first segment does.
void World::check_start(Node& node) {
  const Offset start = node.log->start_offset();
  if (std::exchange(node.checked_start, start) == start) return;
  if (deletes_consumed()) {
    if (start.value > std::max(highest_trim_.value, positions_.finished))
      violate(node.address() + " has deleted records that a named reader has not finished");
    return;
  }
  const std::vector<SegmentInfo> segments = node.log->segments();
  const Offset stored = segments.empty() ? start : segments.front().offsets.begin;
  // An image has the segment boundaries of another replica, and erasing moves the first one.
  if (compacts() || stores_checkpoints() || erases_at_once() ? start > highest_trim_
                                                             : !trimmed_to_.contains(stored))
    violate(node.address() + " lacks retained records: it starts at offset " +
            std::to_string(stored.value) + ", where no replica was truncated");
}

// A leader has every record that was acknowledged in an earlier term.
void World::check_elected(const Node& leader) const {
  const raft::Tail& tail = leader.replica->tail();
  for (const Acknowledged& one : acknowledged_) {
    if (one.epoch.value >= leader.replica->term()) continue;
    const auto index = tail.first_reaching(one.offset + 1);
    if (!index || (*index > tail.first_index() && tail.term_of(*index) != one.epoch.value))
      violate("offset " + std::to_string(one.offset) + " was acknowledged, and the new leader " +
              leader.address() + " lacks it");
  }
}

void World::check(Node& node) {
  if (!node.runs()) return;
  const Replica& replica = *node.replica;
  if (!plan_.forgive_lies && !replica.installing() &&
      replica.stored() > replica.tail().last_index())
    violate(node.address() + " believes to have stored more than there is");
  if (!plan_.forgive_lies && replica.leads() && replica.applied() > node.applied &&
      replica.tail().term_of(replica.applied()) != replica.term() && !is_sole_voter(replica))
    violate(node.address() + " agrees on what another leader left, with none of its own");
  node.applied = replica.applied();
  note_progress(node);
  if (node.replica->failure()) {
    if (const Error failure = *node.replica->failure(); node.tampered && failure == Errc::corrupt)
      return rebuild(node, failure);
    say(node.address() + " failed: " + node.replica->failure()->message());
    if (node.replica->failure()->code() == std::errc::state_not_recoverable)
      violate(node.address() + ": " + node.replica->failure()->message());
    node.crash(crashes_again(node, 2) ? 1 : 0.5);
    at(now + random_.between(10, 200) * millisecond, [&node] { node.boot(); });
    return;
  }
  const bool leads = node.replica->leads();
  if (leads && !node.led) {
    ++outcome.elections;
    say(node.address() + " leads in term " + std::to_string(node.replica->term()));
    const auto [known, first] = leader_of_.emplace(node.replica->term(), node.number);
    if (!first && known->second != node.number)
      violate("two leaders in term " + std::to_string(node.replica->term()));
    if (node.replica->term() <= abandoned_term_)
      violate("term " + std::to_string(node.replica->term()) + " is used again after a restore");
    check_elected(node);
    if (!calm_ && weather_.confiding)
      end_reign(node);
    else if (!calm_ && weather_.stormy && !random_.one_in(4))
      disturb(node);
  }
  node.led = leads;
  const bool installing = node.replica->installing();
  if (installing && !node.was_installing) {
    ++outcome.installations;
    say(node.address() + " fetches what it lacks");
  }
  if (std::exchange(node.was_installing, installing) && !installing) check_keys(node);
  check_start(node);
  check_checkpoint(node);
  if (plan_.readers) check_readers(node);
  check_visible(node);
}

// What one replica agreed on, all have.
void World::check_visible(Node& node) {
  const std::uint64_t watermark = node.log->high_watermark().value;
  if (watermark <= node.seen) return;
  node.seen = std::max(node.seen, node.log->start_offset().value);
  Reader reader = node.log->reader({node.seen}, {.until = Offset{watermark}});
  for (const RecordView& record : reader) {
    const std::uint64_t value = fingerprint(record.key, record.value, record.timestamp);
    if (record.offset.value == agreed_.size()) {
      agreed_.push_back(value);
      note_key(record);
    }
    if (record.offset.value < agreed_.size() && agreed_[record.offset.value] != value)
      violate("offset " + std::to_string(record.offset.value) + " differs on " + node.address());
    if (record.offset.value > agreed_.size())
      violate("offsets before " + std::to_string(record.offset.value) + " were never agreed on");
    node.seen = record.offset.value + 1;
  }
  if (const auto status = reader.status(); !status && !awaits_repair(node, reader))
    violate(node.address() + " cannot read what was agreed on: " + status.error().message());
}

// Whether the reader has stopped at damage that this run has caused. check_end() accepts none.
bool World::awaits_repair(const Node& node, const Reader& reader) const {
  if (reader.status().error() != Errc::corrupt) return false;
  if (weather_.rots && &node == nodes_.front().get()) return true;
  // A cut within the last frame is found as damage, and that entry is fetched again: at once if a
  // restart reads it, and otherwise by the scrubber.
  return node.tampered && (node.replica->installing() || reader.next_offset() == node.cut_end);
}

// Everybody has what was acknowledged, and the group goes on.
void World::check_end() {
  Node* const leader = any_leader();
  if (leader == nullptr) violate("nobody leads, though nothing is wrong any more");
  if (leader->log->high_watermark().value < acknowledged_end_)
    violate("acknowledged records are missing at the end");
  for (const Acknowledged& one : acknowledged_)
    if (one.offset >= agreed_.size() || agreed_[one.offset] != one.value)
      violate("offset " + std::to_string(one.offset) + " was acknowledged, and is another record");
  const Members members = leader->replica->members();
  std::vector<Node*> voters;  // and standbys
  for (const auto& node : nodes_)
    if (node->runs() && std::any_of(members.begin(), members.end(), [&](const Member& one) {
          return one.role != MemberRole::spare && one.id == node->id;
        }))
      voters.push_back(node.get());
  for (Node* const node : voters) {
    if (node->replica->status().differences != 0)
      violate(node->address() + " found its log to differ from the leader's");
    // What is damaged, and forgotten by all the others, nobody can repair.
    Offset begin = node->log->end_offset();
    for (const Node* other : voters)
      if (other != node) begin = std::min(begin, other->log->start_offset());
    Reader reader = node->log->reader(std::max(begin, node->log->start_offset()));
    for (const RecordView& record : reader)
      if (agreed_[record.offset.value] != fingerprint(record.key, record.value, record.timestamp))
        violate("offset " + std::to_string(record.offset.value) + " is another on " +
                node->address());
    if (const auto intact = reader.status(); !intact)
      violate(node->address() + " is damaged in the end: " + intact.error().message());
    check_keys(*node);
    check_checkpoint(*node, true);
    if (plan_.readers) check_readers_at_end(*leader, *node);
    if (node->log->high_watermark() != leader->log->high_watermark())
      violate(node->address() +
              " does not catch up: " + std::to_string(node->log->high_watermark().value) + " of " +
              std::to_string(leader->log->high_watermark().value));
  }
}

}  // namespace varve::sim
