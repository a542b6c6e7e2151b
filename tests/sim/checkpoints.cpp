// Runs in which each replica stores checkpoints at times of its own, and nothing else trims a log.
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/store/filename.hpp"
#include "world.hpp"

namespace varve::sim {

// A digest of the committed records below `offset`. Some states take several parts of an image.
std::string World::state_at(Offset offset) const {
  const auto records = std::span(agreed_).first(offset.value);
  const std::uint64_t digest = detail::checksum(std::as_bytes(records));
  return std::to_string(digest) + std::string(digest % 4 == 0 ? 140'000 : digest % 100, '.');
}

// Long enough for the others to delete the entries that it lacks.
void World::keep_away(Node& node) {
  say(node.address() + " is cut off");
  cut_off(node, everybody());
  at(now + random_.between(300, 900) * millisecond, [this, &node] { reconnect(node); });
}

void World::store_checkpoint() {
  if (calm_) return;
  at(now + random_.between(10, 150) * millisecond, [this] { store_checkpoint(); });
  if (random_.one_in(8)) keep_away(any_node());
  Node* const leader = any_leader();
  Node& node = leader != nullptr && random_.one_in(2) ? *leader : any_node();
  if (!node.runs() || !node.log->tick()) return;
  const std::uint64_t end = std::min(node.log->high_watermark().value, agreed_.size());
  const Offset offset{end - random_.below(end + 1) / 8};
  const Offset keep_from{random_.one_in(4) ? random_.below(offset.value + 1) : offset.value};
  highest_trim_ = std::max(highest_trim_, keep_from);
  const auto stored = node.log->checkpoint(offset, bytes(state_at(offset)), {keep_from});
  if (!stored) node.promised.has_failed_checkpoint = true;
  if (!stored) return say(node.address() + " stores no checkpoint: " + stored.error().message());
  ++outcome.checkpoints;
  say(node.address() + " stores a checkpoint at offset " + std::to_string(offset.value));
  check(node);
}

void World::damage_checkpoint(Node& node) {
  for (const auto& [name, content] : node.copy().files) {
    if (!detail::is_checkpoint_name(name) || content.empty()) continue;
    (void)node.storage->flip_bit(name, random_.below(8 * content.size()));
    ++outcome.rotten;
    say(node.address() + ": " + name + " is damaged");
  }
}

// At every moment, a replica's checkpoint and records together give the whole committed state.
void World::check_checkpoint(Node& node, bool at_end) {
  if (!stores_checkpoints()) return;
  const Offset start = node.log->start_offset();
  const std::optional<Offset> offset = node.handle->log().checkpoint_offset();
  if (start > offset.value_or(Offset{0}))
    violate(node.address() + " starts at offset " + std::to_string(start.value) +
            " without a checkpoint that includes the earlier records");
  if (!offset) return;
  if (*offset > node.log->high_watermark())
    violate(node.address() + " has a checkpoint beyond its high watermark");
  // Reading reports damage to the log, and the scrubber must also find it without that help.
  if (std::exchange(node.checked_checkpoint, offset) == offset && !at_end) return;
  auto checkpoint = node.log->last_checkpoint();
  const Result<std::string> state =
      checkpoint.has_value() ? (*checkpoint)->read_all() : checkpoint.error();
  const bool may_be_damaged = !at_end && weather_.rots && &node == nodes_.front().get();
  if (!state && may_be_damaged && state.error() == Errc::corrupt) return;
  if (!state) violate(node.address() + " cannot read its checkpoint: " + state.error().message());
  if (offset->value > agreed_.size() || *state != state_at(*offset))
    violate(node.address() + " has a wrong state at offset " + std::to_string(offset->value));
}

}  // namespace varve::sim
