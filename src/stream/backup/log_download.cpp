#include "stream/backup/log_download.hpp"

#include <algorithm>
#include <utility>

#include "stream/backup/file_download.hpp"
#include "stream/backup/partition_copy.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"
#include "varve/join.hpp"

namespace varve::inline v0::stream {

LogDownload::LogDownload(BackupClient& client, BackupTarget& target, const BackupOptions& options,
                         std::string folder, bool reuses)
    : client_(client),
      target_(target),
      options_(options),
      folder_(std::move(folder)),
      reuses_(reuses) {
  if (!reuses_) return;
  if (!options_.previous.empty()) earlier_.add(options_.previous / folder_);
  for (const auto& copy : target_.copies_of(folder_)) earlier_.add(copy);
}

Result<void> LogDownload::install(const LogPart& log) {
  earlier_ = {};
  return target_.install(log.scratch, folder_);
}

// A node that has restarted, or a new leader, prepares the log again.
Result<LogPart> LogDownload::download(const BackupStep& prepare) {
  constexpr int attempts = 3;
  for (int attempt = 1;; ++attempt) {
    const auto listing = client_.ask(prepare);
    auto part = listing ? receive(prepare, *listing) : Result<LogPart>(listing.error());
    if (part || attempt == attempts ||
        (part.error() != backup_state_lost && part.error() != Errc::storage_error))
      return part;
  }
}

Result<LogPart> LogDownload::receive(const BackupStep& prepare, const BackupAnswer& listing) {
  if (prepare.action == BackupAction::prepare_archived && listing.files.empty())
    return LogPart{{}, {as_offset(prepare.partition.start), {listing.token}}};
  const std::string scratch = target_.new_scratch(folder_);
  VARVE_TRY_ASSIGN(const auto to, target_.storage(scratch));
  for (const std::string& name : listing.files) {
    const BackupStep read{BackupAction::read, prepare.partition, listing.token, name};
    const auto copied = download_file(client_, read, earlier_, options_.share, *to);
    if (copied) continue;
    if (reuses_) earlier_.add(target_.path_of(scratch));
    return copied.error();
  }
  VARVE_TRY(to->sync_names());
  VARVE_TRY_ASSIGN(LogPart part, verified(scratch));
  if (prepare.action == BackupAction::prepare_archived && !listing.chunk.empty())
    part.objects = {{listing.chunk, part.offsets.begin.value, part.offsets.end.value}};
  return part;
}

Result<LogPart> LogDownload::verified(const std::string& scratch) {
  const auto renew = [this](std::uint64_t, std::uint64_t) { client_.renew_if_due(); };
  VARVE_TRY_ASSIGN(const VerifyReport report, verify(target_.path_of(scratch), renew));
  if (report.intact()) return LogPart{scratch, report.offsets, report.bytes};
  const Damage& first = report.damage.front();
  return detail::advised({varve::Errc::corrupt, folder_ + "/" + first.file + ": " + first.what},
                         std::string("; run 'varve verify' on the broker's directory") +
                             (options_.include_archived ? ", and check its store" : ""));
}

Result<LogPart> LogDownload::take_previous(OffsetRange offsets) {
  VARVE_TRY_ASSIGN(const auto from, open_file_storage(options_.previous / folder_, false));
  const std::string scratch = target_.new_scratch(folder_);
  VARVE_TRY_ASSIGN(const auto to, target_.storage(scratch));
  SnapshotOptions how = part_options(options_.share, offsets);
  how.progress = [this](std::uint64_t, std::uint64_t) { client_.renew_if_due(); };
  VARVE_TRY(snapshot(*from, *to, how));
  return verified(scratch);
}

Result<LogPart> LogDownload::join(std::vector<LogPart> parts, const LogPart& local, Offset start) {
  Options how = backup_log_options();
  how.file_mode = options_.file_mode;
  VARVE_TRY_ASSIGN(Log log, Log::open(target_.path_of(local.scratch), how));
  VARVE_TRY_ASSIGN(const auto pins, log.pins());
  // The local log may be large. Leases are renewed between its segments.
  for (const SegmentInfo& segment : log.segments()) {
    const Offset begin = std::max(segment.offsets.begin, local.offsets.begin);
    if (segment.offsets.end > std::max(begin, parts.back().offsets.end))
      parts.push_back({local.scratch, {begin, segment.offsets.end}});
  }
  VARVE_TRY(log.close());

  const std::string sealed = target_.new_scratch(folder_);
  auto next_part = parts.begin();
  const auto next = [&]() -> Result<std::shared_ptr<StorageBackend>> {
    if (next_part == parts.end()) return std::shared_ptr<StorageBackend>();
    const LogPart& part = *next_part++;
    VARVE_TRY(client_.keep_alive());
    VARVE_TRY_ASSIGN(const auto from, target_.storage(part.scratch));
    VARVE_TRY_ASSIGN(auto to, target_.add(sealed));
    VARVE_TRY(snapshot(*from, *to, part_options(true, part.offsets)));
    if (part.scratch != local.scratch) VARVE_TRY(target_.remove(part.scratch));
    return to;
  };
  const std::string scratch = target_.new_scratch(folder_);
  VARVE_TRY_ASSIGN(const auto joined, target_.storage(scratch));
  VARVE_TRY(join_snapshots(next, *joined, start, CopyEpoch::next));
  if (options_.share) VARVE_TRY(share_equal_files(*joined));
  VARVE_TRY_ASSIGN(log, Log::open(joined, how));
  VARVE_TRY(pin_at_start(log, pins));
  VARVE_TRY(log.close());
  return verified(scratch);
}

// A join copies each file.
Result<void> LogDownload::share_equal_files(StorageBackend& joined) {
  if (earlier_.empty()) return {};
  const std::string links = target_.new_scratch(folder_);
  VARVE_TRY_ASSIGN(const auto trial, target_.storage(links));
  VARVE_TRY_ASSIGN(const auto files, joined.list());
  for (const FileEntry& file : files) {
    VARVE_TRY(client_.keep_alive());
    const auto equals = [&](Bytes other) -> Result<bool> {
      VARVE_TRY_ASSIGN(const MappedFile own, MappedFile::open(joined, file.name));
      return text(own.contents) == text(other);
    };
    VARVE_TRY_ASSIGN(const auto folder, earlier_.find_file(file.name, equals));
    if (!folder || !folder->share(file.name, *trial)) continue;
    VARVE_TRY(joined.remove(file.name));
    VARVE_TRY(trial->share(file.name, joined));
    VARVE_TRY_ASSIGN(const auto linked, joined.open(file.name, OpenMode::read));
    VARVE_TRY(linked->sync());
  }
  return joined.sync_names();
}

}  // namespace varve::inline v0::stream
