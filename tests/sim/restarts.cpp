// Checks each replica by itself right after a restart, and crashes it again before it catches up.
#include <algorithm>
#include <string>

#include "varve/memory_storage.hpp"
#include "world.hpp"

namespace varve::sim {
namespace {

constexpr std::uint8_t answers_pre_vote = 1;  // VoteResult::pre_vote

void note_entry(Node& node, std::uint64_t index) {
  Promises& promised = node.promised;
  const auto term = node.replica->tail().term_of(index);
  if (index == 0 || !term) return;
  promised.entries[index] = *term;
  promised.committed = std::max(promised.committed, std::min(index, node.replica->applied()));
  promised.entries.erase(promised.entries.begin(),
                         promised.entries.lower_bound(promised.committed));
}

void require(const Node& node, bool holds, const std::string& otherwise) {
  if (!holds) violate(node.address() + " restarts " + otherwise);
}

void check_entries(const Node& node) {
  const Promises& promised = node.promised;
  const raft::Tail& tail = node.replica->tail();
  // The tail stops at a damaged entry.
  const std::uint64_t last =
      node.replica->damage() ? node.handle->log().end().index : tail.last_index();
  require(node, last >= promised.committed,
          "without the committed entry " + std::to_string(promised.committed));
  for (const auto& [index, term] : promised.entries)
    require(node, last >= index && tail.term_of(index).value_or(term) == term,
            "without entry " + std::to_string(index) + ", which it had acknowledged");
}

void check_commit_point(const Node& node) {
  const ReplicaPoint& point = node.promised.restart_point;
  const Offset watermark = node.log->high_watermark();
  require(node, node.replica->applied() >= point.index && watermark >= point.offset,
          "before its durable commit point at offset " + std::to_string(point.offset.value));
  if (const auto& seen = node.promised.last_seen)
    require(node, watermark >= std::min(seen->high_watermark, node.log->end_offset()),
            "with a lower high watermark after a kill");
}

void check_last_seen(const Node& node, const LastSeen& seen) {
  const raft::Tail& tail = node.replica->tail();
  if (seen.last_index != 0 && !node.replica->damage() && tail.last_index() == seen.last_index &&
      tail.last().term == seen.last_term)
    require(node, node.replica->members() == seen.members, "with other members for the same log");
  if (node.promised.is_replacing || node.promised.has_failed_checkpoint) return;
  require(node, node.log->start_offset() >= seen.start, "with records that it had deleted");
  require(node, node.handle->log().checkpoint_offset() == seen.checkpoint,
          "with another checkpoint");
}

}  // namespace

// ---- what a replica promises -------------------------------------------------------------------

// The engine is on the stack, so violations go through report().
void World::note_promises(Node& from, const Member& to, const raft::Message& said) {
  Promises& promised = from.promised;
  const std::pair before(promised.term, promised.vote_term);
  // A pre-vote names a term that nobody has entered.
  const auto note_term = [&](std::uint64_t term) {
    promised.term = std::max(promised.term, std::min(term, from.replica->term()));
  };
  const auto note_vote = [&](std::uint64_t term, std::uint64_t candidate) {
    if (term == promised.vote_term && candidate != promised.vote && checks_promises(from))
      report(from.address() + " votes twice in term " + std::to_string(term));
    promised.vote_term = term;
    promised.vote = candidate;
  };
  if (const auto* entries = said.get_if<raft::AppendEntries>()) note_term(entries->term);
  if (const auto* result = said.get_if<raft::AppendResult>()) {
    note_term(result->term);
    if (result->rejected == 0) note_entry(from, result->last_index);
  }
  if (const auto* request = said.get_if<raft::RequestVote>()) {
    note_term(request->term);
    if (!request->pre_vote) note_vote(request->term, from.id);
  }
  if (const auto* vote = said.get_if<raft::VoteResult>()) {
    note_term(vote->term);
    if (vote->granted && vote->pre_vote != answers_pre_vote) note_vote(vote->term, to.id);
  }
  if (std::pair(promised.term, promised.vote_term) != before) aim_crash(from, 12, 0);
}

void World::note_progress(Node& node) {
  const Replica& replica = *node.replica;
  if (replica.failure()) return;
  if (!replica.installing()) node.promised.is_replacing = false;
  if (replica.leads()) note_entry(node, replica.stored());
  if (replica.restart_point().index > node.promised.restart_point.index)
    node.promised.restart_point = replica.restart_point();
  if (node.jobs == 0 && !node.has_had_full_disk)
    node.promised.reader_generation = replica.readers().generation;
}

void Node::note_last_seen() {
  promised.last_seen =
      LastSeen{log->high_watermark(), log->start_offset(), handle->log().checkpoint_offset()};
  if (replica->installing() || replica->damage() || replica->failure()) return;
  if (replica->stored() != replica->tail().last_index()) return;  // members change once stored
  promised.last_seen->last_index = replica->tail().last_index();
  promised.last_seen->last_term = replica->tail().last().term;
  promised.last_seen->members = replica->members();
}

void Node::before_overwrite(const ReplicaLog& /*log*/, std::uint64_t index) {
  promised.drop_entries_after(index);
  if (index == 0) promised.is_replacing = true;
  world.aim_into_job(*this, 3, index == 0 ? 32 : 16);
  world.aim_crash(*this, index == 0 ? 2 : 4, world.weather().disk_us / 2);
}

Result<void> Node::before_reset(Offset /*committed*/, Offset /*end*/) {
  promised.drop_entries_after(0);
  promised.is_replacing = true;
  return {};
}

// ---- right after a restart ---------------------------------------------------------------------

bool World::checks_promises(const Node& node) const {
  return !node.tampered && !plan_.forgive_lies;
}

// Retention may run as soon as the replica is open, so the log needs the positions by then.
void World::check_opened(const Node& node) const {
  if (!plan_.readers) return;
  const std::vector<NamedPin> listed = node.log->readers().value();
  const auto is_same = [](const NamedPin& pin, const raft::ReaderRow& row) {
    return pin.name == row.name && pin.offset.value == row.offset;
  };
  require(node, std::ranges::equal(listed, node.replica->readers().rows, is_same),
          "with a log that does not know the stored positions of its readers");
  require(node,
          !checks_promises(node) ||
              node.replica->readers().generation >= node.promised.reader_generation,
          "without a reader's name that was acknowledged before its disk became idle");
}

void World::check_restarted(Node& node) {
  Promises& promised = node.promised;
  if (checks_promises(node)) {
    ++outcome.restarts;
    require(node, node.replica->term() >= promised.term,
            "before term " + std::to_string(promised.term) + ", in which it had sent a message");
    check_entries(node);
    check_commit_point(node);
    if (promised.last_seen) check_last_seen(node, *promised.last_seen);
    if (plan_.readers) check_readers(node);
  }
  promised.last_seen.reset();
  promised.is_replacing = promised.has_failed_checkpoint = false;
  // Reading would report the damage, which the scrubber must find without that help.
  if (!checks_promises(node) || (weather_.rots && node.number == 0)) return;
  node.checked_checkpoint.reset();
  check_checkpoint(node);
  node.seen = std::min(node.seen, node.replica->restart_point().offset.value);
  check_visible(node);
}

// A rival asks for the vote that the replica has already given. note_promises() sees the answer.
void World::ask_for_second_vote(Node& node) {
  const Promises& promised = node.promised;
  Replica& replica = *node.replica;
  if (!plan_.repeats_crashes || !checks_promises(node) || promised.vote == 0 ||
      replica.term() != promised.vote_term)
    return;
  const raft::RequestVote request{replica.term(), replica.tail().last_index() + 1, replica.term(),
                                  /*disrupt=*/true};
  for (const Member& rival : replica.members())
    if (rival.id != node.id && rival.id != promised.vote && rival.role == MemberRole::voter)
      return replica.receive(rival.id, rival.address, replica.group(), encode_message(request));
}

// ---- crashing again ----------------------------------------------------------------------------

bool World::crashes_again(const Node& node, std::uint64_t one_in) {
  return plan_.repeats_crashes && !node.tampered && random_.one_in(one_in);
}

// A kill, a power loss that keeps nothing unsynced, or one that keeps a part.
double World::draw_kept() {
  const std::uint64_t kind = random_.below(3);
  return kind == 0 ? 1.0 : kind == 1 ? 0.0 : random_.fraction();
}

// Random faults seldom hit the moment after a vote, or the replacement of entries.
void World::aim_crash(Node& node, std::uint64_t one_in, std::uint64_t within_us) {
  if (calm_ || !crashes_again(node, one_in)) return;
  at(now + random_.below(within_us + 1), [this, &node, life = node.life] {
    if (calm_ || node.life != life || node.gone) return;
    ++outcome.faults;
    node.crash(draw_kept());
    node.boot();
  });
}

// Only a crash inside a job leaves unsynced entries, or half a truncation, to the next process.
void World::aim_into_job(Node& node, std::uint64_t one_in, std::uint64_t calls) {
  if (!calm_ && crashes_again(node, one_in)) node.crash_within(calls);
}

// Keeps what a crash at one of the next storage calls would leave. The caller runs to its end
// without sending anything, and then calls take_crashed_disk().
void Node::crash_within(std::uint64_t calls) {
  const PowerCut cut{.seed = random(), .keep = world.draw_kept()};
  storage->on_call(
      [this, cut, until = world.random().below(calls)](StorageOp op, std::string_view) mutable {
        if (op == StorageOp::read || op == StorageOp::list || until-- != 0 || crashed_disk) return;
        world.say(address() + " dies in a storage call, keeping " + std::to_string(cut.keep));
        crashed_disk = storage->copy_after_kill(make_memory_storage()).value();
        if (cut.keep == 1) return;
        crashed_disk->cut_power(cut).value();
        promised.lose_power();
      });
}

bool Node::take_crashed_disk() {
  storage->on_call({});
  if (!crashed_disk) return false;
  halt();
  storage = std::exchange(crashed_disk, nullptr);
  return true;
}

void Node::crash_while_opening() {
  constexpr std::uint64_t usual_calls = 16;
  ++world.outcome.second_crashes;
  crash_within(usual_calls);
  if (const auto opened = open(); !opened)
    violate(address() + " cannot open its replica: " + opened.error().message());
  if (!take_crashed_disk()) end_process(world.draw_kept());
}

}  // namespace varve::sim
