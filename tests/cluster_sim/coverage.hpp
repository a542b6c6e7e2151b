// Counts the ways in which brokers have deleted records, to show that the seeds reach all of them.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>

#include "varve/logger.hpp"

namespace varve::cluster_sim {

enum class Deletion : std::uint8_t {
  unwanted_folder,
  rebuilt_folder,
  emptied_folder,
  folder_behind_archive,
  metadata_folder,
  imported_folder,
  folder_of_topic,
  retired_folder,
  raft_conflict,
  raft_reset,
  raft_image,
  retention,
  start_offset,
  eviction,
  compaction,
  table_trim,
  expired_object,
  object_of_topic,
  pruned_object,
};
inline constexpr std::array deletion_names{
    "folder.unwanted",      "folder.rebuilt",   "folder.emptied",     "folder.behind_archive",
    "folder.metadata",      "folder.imported",  "folder.of_topic",    "folder.retired",
    "raft.conflict",        "raft.reset",       "raft.image",         "segment.retention",
    "segment.start_offset", "segment.eviction", "segment.compaction", "segment.table_trim",
    "object.expired",       "object.of_topic",  "object.pruned"};

std::string describe(const LogEvent& event);
std::string_view text_field(const LogEvent& event, std::string_view name);  // empty: there is none

void count_deletion(Deletion path);
// Both also count the deletion that their argument shows.
void count_event(const LogEvent& event);
void count_change(std::string_view call, const std::filesystem::path& path);

}  // namespace varve::cluster_sim
