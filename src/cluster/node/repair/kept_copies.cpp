#include "cluster/node/repair/kept_copies.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>

#include <fmt/format.h>

#include "cluster/node/repair/collector.hpp"
#include "cluster/node/repair/replica_files.hpp"
#include "raft/node/recover.hpp"
#include "stream/base/own_files.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/raft/import.hpp"
#include "varve/raft/node.hpp"
#include "varve/salvage.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::size_t kept_name_bytes_max = 200;

}  // namespace

bool KeptCopies::is_missing(const std::string& folder) const {
  const auto storage = context_.volume->open(folder, false);
  return !storage && detail::is_missing(storage.error());
}

// The name is stored first, so that no copy goes unreported after a crash.
Result<void> KeptCopies::keep(const std::string& folder, const std::string& reason,
                              const std::string& retired_as) {
  const std::lock_guard lock(mutex_);
  const std::string& source = retired_as.empty() ? folder : retired_as;
  if (is_missing(source)) return {};
  const std::string copy =
      fmt::format("_kept.{}.{}", context_.now_ms(), folder.substr(0, kept_name_bytes_max));
  VARVE_TRY(local_.store_kept_copy(copy));
  VARVE_TRY(context_.volume->rename(source, copy));
  context_.log(LogLevel::error, "replica_kept",
               {{"folder", folder}, {"copy", copy}, {"reason", reason}});
  return {};
}

std::vector<std::string> KeptCopies::list() {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> folders = local_.kept_copies();
  std::erase_if(folders, [this](const std::string& folder) {
    return is_missing(folder) && local_.erase_kept_copy(folder);
  });
  return folders;
}

bool KeptCopies::has_copy_of(const std::string& folder) {
  return std::ranges::any_of(list(), [&](const std::string& copy) {
    return copy.ends_with("." + folder.substr(0, kept_name_bytes_max));
  });
}

// The name is "_kept.TIME.TOPIC-PARTITION.ID", or has the folder of a table after the time.
void KeptCopies::list_holds(stream::Holds& all) {
  for (const std::string& copy : list()) {
    std::int64_t kept_ms = 0;
    const char* const end = copy.data() + copy.size();
    const char* const dot = std::from_chars(copy.data() + copy.find('.') + 1, end, kept_ms).ptr;
    std::string topic(std::min(dot + 1, end), end);
    if (stream::is_partition_folder(topic)) topic.resize(topic.rfind('-', topic.rfind('.')));
    all.push_back({stream::HoldKind::quarantined_copy, copy, std::move(topic),
                   folder_bytes(*context_.volume, copy),
                   Millis(std::max<std::int64_t>(context_.now_ms() - kept_ms, 0))});
  }
}

// The new replica gets its name last. Until then, every step finds what the earlier ones have left.
Result<void> KeptCopies::salvage_if_damaged(const std::string& folder) {
  stream::Volume& volume = *context_.volume;
  const std::string next = folder + ".new";
  if (!is_missing(folder)) {
    VARVE_TRY_ASSIGN(const auto storage, volume.open(folder, false));
    const std::filesystem::path path(storage->describe());
    const auto last = raft::last_entry(path);
    if (last) return {};
    // A log that has been salvaged is no replica.
    const bool is_plain = last.error() == varve::Errc::invalid_argument && raft::is_plain_log(path);
    if (last.error() != varve::Errc::corrupt && !is_plain) return last.error();
    // A log that merely ends too early needs no salvage, and would remain a replica.
    if (storage->stat("REPLICA")) {
      VARVE_TRY(storage->rename("REPLICA", "REPLICA.salvaged-0"));
    }
    VARVE_TRY(salvage(*storage));
    VARVE_TRY(remove_draft(volume, folder, ".new"));
    VARVE_TRY(raft::import_log(path, path.parent_path() / next, {.epoch = CopyEpoch::next}));
    VARVE_TRY(keep(folder, "it was salvaged: " + detail::without_advice(last.error()).context()));
  }
  return is_missing(next) ? Result<void>() : volume.rename(next, folder);
}

}  // namespace varve::inline v0::cluster
