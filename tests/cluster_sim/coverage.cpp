#include "cluster_sim/coverage.hpp"

#include "cluster_sim/timeline.hpp"

namespace varve::cluster_sim {

std::string describe(const LogEvent& event) {
  std::string line(event.name);
  for (const LogField& field : event.fields)
    std::visit([&](auto value) { line += fmt::format(" {}={}", field.name, value); }, field.value);
  return line;
}

std::string_view text_field(const LogEvent& event, std::string_view name) {
  for (const LogField& field : event.fields)
    if (const auto* const text = std::get_if<std::string_view>(&field.value);
        text != nullptr && field.name == name)
      return *text;
  return {};
}

void count_deletion(Deletion path) {
  count(fmt::format("deletion.{}", deletion_names.at(static_cast<std::size_t>(path))));
}

void count_event(const LogEvent& event) {
  // By the event's name and its field `why`.
  static const std::map<std::pair<std::string_view, std::string_view>, Deletion> deletions{
      {{"replica_deleted", ""}, Deletion::unwanted_folder},
      {{"replica_discarded", ""}, Deletion::rebuilt_folder},
      {{"replica_collected", ""}, Deletion::retired_folder},
      {{"metadata_discarded", ""}, Deletion::metadata_folder},
      {{"replica_rewritten", "conflict"}, Deletion::raft_conflict},
      {{"replica_rewritten", "reset"}, Deletion::raft_reset},
      {{"replica_rewritten", "image"}, Deletion::raft_image},
      {{"records_forgotten", "retention"}, Deletion::retention},
      {{"records_forgotten", "truncate_prefix"}, Deletion::start_offset},
      {{"disk_records_deleted", ""}, Deletion::eviction},
      {{"compacted", ""}, Deletion::compaction}};
  count(fmt::format("event.{}", event.name));
  const auto found = deletions.find({event.name, text_field(event, "why")});
  if (found == deletions.end()) return;
  const bool is_table = text_field(event, "log").find("/_") != std::string_view::npos;
  count_deletion(found->second == Deletion::start_offset && is_table ? Deletion::table_trim
                                                                     : found->second);
}

void count_change(std::string_view call, const std::filesystem::path& path) {
  // Names that have an offset or an id are of one kind, and so are folders.
  const std::string name = path.filename();
  const bool is_fixed = name.find_first_of("0123456789") == std::string::npos;
  const std::string extension = path.extension();
  count(fmt::format("{}.{}", call,
                    is_fixed                                      ? name
                    : name.starts_with('0') && !extension.empty() ? extension.substr(1)
                                                                  : "other"));
  const std::string_view created = call == "mkdir" ? path.native() : std::string_view();
  if (created.ends_with(".empty"))
    count_deletion(created.ends_with(".new.empty") ? Deletion::folder_behind_archive
                                                   : Deletion::emptied_folder);
}

}  // namespace varve::cluster_sim
