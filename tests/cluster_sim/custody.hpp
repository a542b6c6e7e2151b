// Checks that varve never deletes the last copy of a record. A record is *endangered* if a fault has
// removed it from the archive while a replica still had it.
#pragma once

#include "cluster_sim/world.hpp"

namespace varve::cluster_sim {

// Also looks into the encrypted and compressed frames of a file, whatever else it holds.
std::set<RecordId> records_stored_in(std::string_view file);
// Each endangered record is still in some folder or object.
void check_custody(World& world);

std::set<RecordId> archived_records(const World& world);
// So is each readable record that the store had before a prune.
void check_prune(World& world, const std::set<RecordId>& archived);

// After a restore: the archive's deletions since the copy are not undone.
void note_restored_archive(World& world);

// The store loses the segments that `node` cannot have seen. Returns whether there were any.
bool lose_objects(World& world, Node& node);

}  // namespace varve::cluster_sim
