#include "cluster/node/repair/replica_files.hpp"

#include <algorithm>

#include "cluster/node/base/local_state.hpp"
#include "raft/node/recover.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/file_copy.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/raft/import.hpp"
#include "varve/snapshot.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::cluster {
namespace {

Result<std::filesystem::path> path_of(stream::Volume& volume, const std::string& folder) {
  VARVE_TRY_ASSIGN(const auto storage, volume.open(folder, false));
  return std::filesystem::path(storage->describe());
}

Result<void> create_empty_replica(stream::Volume& volume, const std::string& folder,
                                  stream::Tiering* tiering,
                                  const std::optional<stream::Continuation>& after) {
  const std::string plain = folder + ".empty";
  VARVE_TRY(remove_draft(volume, folder, ".empty"));
  if (after) {
    VARVE_TRY(tiering->create_log(plain, *after));
  } else {
    VARVE_TRY_ASSIGN(auto storage, volume.open(plain, true));
    VARVE_TRY_ASSIGN(Log log, Log::open(std::move(storage), {.epoch = CopyEpoch::next}));
    VARVE_TRY(log.close());
  }
  VARVE_TRY_ASSIGN(const auto source, path_of(volume, plain));
  VARVE_TRY(import_replica(source, source.parent_path() / folder));
  return remove_draft(volume, folder, ".empty");
}

Result<std::optional<stream::Continuation>> compare_with_archive(stream::Context& broker,
                                                                 const LocalReplica& replica,
                                                                 stream::Tiering& tiering) {
  VARVE_TRY_ASSIGN(const Log log, open_for_reading(broker, replica));
  return tiering.find_continuation(folder_of(replica), &log);
}

// A survivor that is behind the archive would issue the archive's offsets again. After a crash,
// KeptCopies::salvage_if_damaged() completes the last rename.
Result<void> continue_after_archive(NodeCore& core, Collector& collector,
                                    const LocalReplica& replica, stream::Tiering& tiering) {
  stream::Volume& volume = *core.broker.volume;
  const std::string folder = folder_of(replica);
  VARVE_TRY(remove_draft(volume, folder, ".new"));
  VARVE_TRY_ASSIGN(const auto after, compare_with_archive(core.broker, replica, tiering));
  if (!after) return {};
  VARVE_TRY(create_empty_replica(volume, folder + ".new", &tiering, after));
  VARVE_TRY(collector.retire(
      replica, {after->has_all ? RetireReason::archived : RetireReason::not_chosen,
                "the archive goes further, but is not known to have all of its records"}));
  return volume.rename(folder + ".new", folder);
}

// Only segments are shared, because the other files are changed in place.
Result<void> link_files(StorageBackend& from, StorageBackend& to) {
  VARVE_TRY_ASSIGN(const auto files, from.list());
  for (const FileEntry& file : files) {
    if (file.kind != FileKind::file || file.name == "LOCK" || file.name.ends_with(".idx")) continue;
    const bool is_shared = file.name.ends_with(".log") && from.share(file.name, to);
    VARVE_TRY_ASSIGN(const auto target,
                     to.open(file.name, is_shared ? OpenMode::write : OpenMode::create));
    if (!is_shared) {
      VARVE_TRY_ASSIGN(const auto source, from.open(file.name, OpenMode::read));
      VARVE_TRY(detail::copy_bytes(*source, *target, UINT64_MAX));
    }
    VARVE_TRY(target->sync());
  }
  return to.sync_names();
}

}  // namespace

Result<void> import_replica(const std::filesystem::path& source,
                            const std::filesystem::path& folder) {
  varve::Options options;
  // The active segment must not exceed the topic's segment.bytes.
  options.segment_bytes = 16u << 10;
  options.epoch = CopyEpoch::next;
  return raft::import_log(source, folder, options);
}

Result<Log> open_folder_for_reading(stream::Context& broker, const std::string& folder) {
  VARVE_TRY_ASSIGN(auto storage, broker.volume->open(folder, false));
  varve::Options options;
  options.access = Access::read_only;
  options.background = Background::manual;
  options.codecs = compress::all_codecs();
  options.codecs.push_back(stream::batch_codec());
  options.cipher = broker.options.cipher;
  options.journal = broker.journal.get(broker).value_or(nullptr);
  return Log::open(std::move(storage), std::move(options));
}

bool may_have_segments(stream::Context& broker, const std::string& folder) {
  const auto storage = broker.volume->open(folder, false);
  if (!storage) return !detail::is_missing(storage.error());
  const auto files = (*storage)->list();
  return !files || std::ranges::any_of(
                       *files, [](const FileEntry& file) { return file.name.ends_with(".log"); });
}

std::int64_t folder_bytes(stream::Volume& volume, const std::string& folder) {
  const auto storage = volume.open(folder, false).value_or(nullptr);
  if (!storage) return 0;
  std::uint64_t total = 0;
  for (const FileEntry& file : storage->list().value_or(std::vector<FileEntry>()))
    total += storage->stat(file.name).value_or(FileStatus()).size;
  return static_cast<std::int64_t>(total);
}

Result<void> link_replica(stream::Volume& volume, const std::string& folder,
                          const std::string& copy) {
  VARVE_TRY_ASSIGN(const auto from, volume.open(folder, false));
  VARVE_TRY_ASSIGN(const auto to, volume.open(copy, true));
  const auto taken = snapshot(
      *from, *to, {.share = true, .time_percent = 100, .verify = false, .epoch = CopyEpoch::next});
  if (taken) return {};
  // A snapshot reads and copies the last segment. Neither must keep a replica from catching up.
  if (taken.error() != varve::Errc::corrupt && taken.error() != varve::Errc::no_space)
    return taken.error();
  return link_files(*from, *to);
}

Result<raft::LastEntry> last_entry_of(stream::Context& broker, const LocalReplica& replica) {
  VARVE_TRY_ASSIGN(const auto path, path_of(*broker.volume, folder_of(replica)));
  return raft::last_entry(path, broker.journal.get(broker).value_or(nullptr));
}

Result<std::optional<raft::LastEntry>> last_entry_if_only_voter(stream::Context& broker,
                                                                const LocalReplica& replica) {
  VARVE_TRY_ASSIGN(const auto journal, broker.journal.get(broker));
  const auto path = path_of(*broker.volume, folder_of(replica));
  auto last = path ? raft::last_entry_of_only_voter(*path, journal) : path.error();
  if (last.has_value() || detail::is_transient(last.error())) return last;
  const std::error_code code = last.error().code();
  if (code == std::errc::io_error || code == std::errc::permission_denied ||
      code == std::errc::no_space_on_device)
    return last;
  return std::optional<raft::LastEntry>();
}

Result<void> make_sole_survivor(NodeCore& core, Collector& collector, const LocalReplica& replica,
                                bool empty, stream::Tiering* tiering) {
  stream::Volume& volume = *core.broker.volume;
  std::optional<stream::Continuation> after;
  if (empty && tiering != nullptr) {
    VARVE_TRY_ASSIGN(after, tiering->find_continuation(folder_of(replica), nullptr));
  }
  if (empty) VARVE_TRY(create_empty_replica(volume, folder_of(replica), tiering, after));
  if (!empty && tiering != nullptr)
    VARVE_TRY(continue_after_archive(core, collector, replica, *tiering));
  VARVE_TRY_ASSIGN(const auto path, path_of(volume, folder_of(replica)));
  // Clients and partitions reject an epoch below one that they have seen. Kafka's has 31 bits.
  return raft::recover_alone(path, Epoch{std::min(replica.generation, 1024u) << 20},
                             core.broker.journal.get(core.broker).value_or(nullptr));
}

}  // namespace varve::inline v0::cluster
