// Runs in which records have keys and each replica compacts its own log at times of its own.
#include <chrono>

#include "varve/detail/base/checksum.hpp"
#include "world.hpp"

namespace varve::sim {

std::uint64_t fingerprint(const std::optional<Bytes>& key, const std::optional<Bytes>& value,
                          Timestamp time) {
  const std::uint64_t seed = key ? detail::checksum(*key) : 0;
  if (value) return detail::checksum(*value, seed);
  return seed + static_cast<std::uint64_t>(time.time_since_epoch().count());
}

void World::give_key(Record& record) {
  if (!compacts()) return;
  // With many keys an image has several parts, and a deleted key is seldom written again.
  const std::size_t count = plan_.seed % 2 == 0 ? 20 : 400;
  while (keys_.size() < count) keys_.push_back(std::to_string(keys_.size()));
  record.key = bytes(keys_[random_.below(count)]);
  if (!random_.one_in(4)) return;
  record.value.reset();
  record.timestamp = Timestamp(std::chrono::milliseconds(next_value_++));  // makes it unique
}

void World::note_key(const RecordView& record) {
  if (compacts()) changes_.push_back({std::string(text(*record.key)), record.value.has_value()});
}

// Tombstones expire at once, so the second pass that sees one deletes it.
void World::compact() {
  at(now + random_.between(5, 80) * millisecond, [this] { compact(); });
  Node& node = any_node();
  if (!node.runs() || !node.log->tick()) return;
  Compaction how;
  how.delete_retention = std::chrono::milliseconds(0);
  how.limit = [this] { return Offset{agreed_.size()}; };  // the model must see each record once
  if (!node.log->set_compaction(how)) return;
  const auto report = node.log->compact();
  (void)node.log->set_compaction(std::nullopt);  // tick() would schedule passes by the real clock
  if (!report || report->records_removed + report->tombstones_removed == 0) return;
  ++outcome.compactions;
  say(node.address() + " compacts up to offset " + std::to_string(report->cleaned_offset.value));
  check_keys(node);
}

// Replaying a replica's visible records gives the same keys as replaying all that were committed
// in that range.
void World::check_keys(const Node& node) {
  if (!compacts() || !node.runs()) return;
  const std::uint64_t start = node.log->start_offset().value;
  const std::uint64_t end = node.log->high_watermark().value;
  if (end > changes_.size() || start >= end) return;
  using State = std::map<std::string, std::uint64_t>;  // the offset of each key's value
  const auto apply = [&](State& state, std::uint64_t offset) {
    const KeyChange& change = changes_[offset];
    if (change.sets)
      state[change.key] = offset;
    else
      state.erase(change.key);
  };
  State visible;
  Reader reader = node.log->reader({start}, {.until = Offset{end}});
  for (const RecordView& record : reader) {
    if (agreed_[record.offset.value] != fingerprint(record.key, record.value, record.timestamp))
      violate("offset " + std::to_string(record.offset.value) + " differs on " + node.address());
    apply(visible, record.offset.value);
  }
  if (const auto status = reader.status(); !status) {
    if (awaits_repair(node, reader)) return;
    violate(node.address() + " cannot read its compacted log: " + status.error().message());
  }
  State expected;
  for (std::uint64_t offset = start; offset < end; ++offset) apply(expected, offset);
  for (const auto& [key, offset] : visible)
    if (!expected.contains(key) || expected.at(key) != offset)
      violate(node.address() + " keeps the deleted or replaced value of key " + key +
              " at offset " + std::to_string(offset));
  if (visible.size() != expected.size()) violate(node.address() + " has lost a key");
}

}  // namespace varve::sim
