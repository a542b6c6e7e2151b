// Takes a backup: chooses a consistent cut, and downloads each log up to it.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "stream/backup/archive_download.hpp"
#include "stream/backup/backup_client.hpp"
#include "stream/backup/backup_relay.hpp"
#include "stream/backup/backup_target.hpp"
#include "stream/backup/log_download.hpp"
#include "stream/partition/partition.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::stream {
namespace {

// Limits for consecutive attempts. One that gets no cut may have delayed commits for long.
constexpr int attempts_without_cut_max = 3;
constexpr int attempts_without_progress_max = 20;

// Each round copies the objects that were uploaded during the one before.
constexpr int rounds_before_cut_max = 3;

// The archives of one backup, which outlast its attempts.
class ArchiveDownloads {
 public:
  ArchiveDownloads(BackupClient& client, const BackupOptions& options)
      : client_(client), options_(options) {
    if (!options.include_archived || options.previous.empty()) return;
    for (PartitionContents& one : read_contents(options.previous).value_or(BackupContents()))
      by_folder_.try_emplace(one.folder, client, options.previous / one.folder,
                             std::move(one.objects));
  }

  ArchiveDownload& of(const std::string& folder) {
    return by_folder_
        .try_emplace(folder, client_, options_.previous / folder, std::vector<CopiedObject>())
        .first->second;
  }

  // Its scratch folders are about to be deleted.
  void drop(const std::string& folder) { by_folder_.erase(folder); }

 private:
  BackupClient& client_;
  const BackupOptions& options_;
  std::map<std::string, ArchiveDownload> by_folder_;
};

class BackupAttempt {
 public:
  BackupAttempt(BackupClient& client, BackupTarget& target, ArchiveDownloads& archives,
                const BackupOptions& options)
      : client_(client), target_(target), archives_(archives), options_(options) {}

  Result<BackupReport> run() {
    for (int round = 0; options_.include_archived && round < rounds_before_cut_max; ++round) {
      VARVE_TRY_ASSIGN(const bool has_read, copy_archives());
      if (!has_read) break;
    }
    VARVE_TRY(choose_cut());
    has_cut_ = true;
    for (const char* table : {metadata_table, groups_table, transactions_table})
      VARVE_TRY(copy_table({BackupAction::prepare, {}, pause_, table}));
    for (std::size_t done = 0;; ++done) {
      client_.report_progress(done, cut_.size());
      if (done == cut_.size()) break;
      if (const auto copied = copy_partition(cut_[done]); !copied)
        VARVE_TRY(allow_deleted(cut_[done], copied.error()));
      client_.release(cut_[done].id);
    }
    if (!deleted_.empty()) VARVE_TRY(drop_deleted_topics());
    client_.release_all();
    return commit();
  }

  bool has_cut() const { return has_cut_; }
  std::size_t logs_copied() const { return sizes_.size(); }

 private:
  static std::string folder_of(const BackupPartition& partition) {
    return Partition::folder_name(partition.id, partition.topic_id);
  }

  LogDownload download_of(const std::string& folder) {
    // Tables are encoded anew for each backup.
    return {client_, target_, options_, folder, is_partition_folder(folder)};
  }

  // Holds all partitions, and finds the starts of their logs and archives.
  Result<std::vector<BackupPartition>> begin() {
    VARVE_TRY_ASSIGN(const BackupAnswer listed, client_.ask({BackupAction::begin}));
    if (listed.token == 0) {  // its answers would not show that a partition has an archive
      return Error(Errc::unsupported_version,
                   "the broker's protocol level is too low for this release; finish its upgrade");
    }
    archive_starts_.clear();
    return hold(listed.partitions);
  }

  // This can take hours, so nothing is held meanwhile. Returns whether it has read an object.
  Result<bool> copy_archives() {
    VARVE_TRY_ASSIGN(auto partitions, begin());
    client_.release_all();
    bool has_read = false;
    for (BackupPartition& one : partitions) {
      const std::string folder = folder_of(one);
      if (!archive_starts_.contains(folder)) continue;
      one.hold = 0;
      LogDownload log = download_of(folder);
      const auto read =
          archives_.of(folder).cover(log, one, {archive_starts_.at(folder), as_offset(one.start)});
      client_.release(one.id);
      // What is left is copied after the cut.
      if (!read.has_value() && read.error() != backup_state_lost)
        VARVE_TRY(allow_deleted(one, read.error()));
      has_read = has_read || read.value_or(false);
    }
    return has_read;
  }

  // The logs' starts are older than the groups' offsets, and their ends are newer. No transaction
  // commits between the offsets and the ends.
  Result<void> choose_cut() {
    VARVE_TRY_ASSIGN(const auto before, begin());
    deleted_.clear();
    const BackupStep pause{.action = BackupAction::pause, .pause_ms = options_.pause_max.count()};
    VARVE_TRY_ASSIGN(const BackupAnswer paused, client_.ask(pause));
    pause_ = paused.token;
    VARVE_TRY_ASSIGN(cut_, hold(paused.partitions));
    VARVE_TRY(client_.ask({BackupAction::resume, {}, pause_}));
    std::map<std::string, std::int64_t> starts;  // a new partition starts at 0
    for (const BackupPartition& one : before) starts[folder_of(one)] = one.start;
    for (BackupPartition& one : cut_) one.start = starts[folder_of(one)];
    return {};
  }

  Result<std::vector<BackupPartition>> hold(const std::vector<BackupPartition>& partitions) {
    std::vector<BackupStep> steps;
    steps.reserve(partitions.size());
    for (const BackupPartition& one : partitions) steps.push_back({BackupAction::hold, one});
    VARVE_TRY_ASSIGN(const auto answers, client_.ask_all(steps));
    std::vector<BackupPartition> held;
    for (std::size_t i = 0; i < answers.size(); ++i) {
      if (!answers[i]) {
        VARVE_TRY(allow_deleted(partitions[i], answers[i].error()));
        continue;
      }
      held.push_back(answers[i]->partitions.front());
      epochs_[folder_of(held.back())] = CacheMark::decode(answers[i]->chunk).epochs;
      const Offset start{answers[i]->token};
      if (start < as_offset(held.back().start))
        archive_starts_.try_emplace(folder_of(held.back()), start);
    }
    return held;
  }

  Result<void> allow_deleted(const BackupPartition& partition, const Error& error) {
    if (error != Errc::unknown_topic_or_partition) return error;
    deleted_.insert(partition.topic_id);
    return {};
  }

  Result<void> drop_deleted_topics() {
    for (const BackupPartition& one : cut_)
      if (deleted_.contains(one.topic_id)) sizes_.erase(folder_of(one));
    BackupStep step{BackupAction::prepare, {}, pause_, metadata_table};
    step.deleted.assign(deleted_.begin(), deleted_.end());
    return copy_table(step);
  }

  Result<void> copy_table(const BackupStep& prepare) {
    LogDownload log = download_of(prepare.name);
    VARVE_TRY_ASSIGN(const LogPart table, log.download(prepare));
    sizes_[prepare.name] = table.bytes;
    return log.install(table);
  }

  Result<void> copy_partition(const BackupPartition& partition) {
    if (partition.end == 0) return {};
    const std::string folder = folder_of(partition);
    LogDownload log = download_of(folder);
    BackupStep prepare{BackupAction::prepare, partition};
    if (archive_starts_.contains(folder)) prepare.name = backup_may_be_archived;
    VARVE_TRY_ASSIGN(const LogPart local, log.download(prepare));
    if (archive_starts_.contains(folder)) {
      const OffsetRange archived{archive_starts_.at(folder), local.offsets.begin};
      if (options_.include_archived)
        VARVE_TRY(archives_.of(folder).cover(log, partition, archived));
      tiered_.emplace(folder, local);
    }
    if (!options_.include_archived || !tiered_.contains(folder)) {
      archives_.drop(folder);
      VARVE_TRY(log.install(local));
    }
    sizes_[folder] = local.bytes;
    VARVE_TRY(target_.add_epochs(folder, epochs_[folder]));
    // An empty snapshot shows that the folder must exist. The state is replayed from the log.
    return target_.add_producers(folder, ProducerState().encode(0));
  }

  // It copies and verifies the whole archive, so it waits until nothing is held any more.
  Result<PartitionContents> join_archive(const std::string& folder, LogPart whole) {
    const ArchiveDownload& archive = archives_.of(folder);
    LogDownload log = download_of(folder);
    if (!archive.parts().empty()) {
      VARVE_TRY_ASSIGN(whole, log.join(archive.parts(), whole, archive.start()));
    }
    VARVE_TRY(log.install(whole));
    sizes_[folder] = whole.bytes;
    return PartitionContents{folder, 0, 0, archive.objects()};
  }

  Result<BackupReport> commit() {
    BackupContents contents;
    for (const auto& [folder, local] : tiered_) {
      if (!sizes_.contains(folder)) continue;  // its topic was deleted
      contents.push_back({folder, archive_starts_.at(folder).value, local.offsets.begin.value});
      if (!options_.include_archived) continue;
      VARVE_TRY_ASSIGN(contents.back(), join_archive(folder, local));
    }
    VARVE_TRY(store_contents(target_.path_of(""), std::move(contents), options_.file_mode));
    BackupReport report{sizes_.size()};
    std::set<std::string> folders;
    for (const auto& [folder, size] : sizes_) {
      folders.insert(folder);
      report.bytes += size;
    }
    VARVE_TRY(target_.commit(backup_stamp, folders));
    return report;
  }

  BackupClient& client_;
  BackupTarget& target_;
  ArchiveDownloads& archives_;
  const BackupOptions& options_;
  bool has_cut_ = false;
  std::uint64_t pause_ = 0;
  std::vector<BackupPartition> cut_;
  std::map<std::string, Offset> archive_starts_;  // by folder, if below the start of the log
  std::map<std::string, LogPart> tiered_;         // the local logs of those
  std::map<std::string, EpochHistory> epochs_;
  std::set<Uuid> deleted_;
  std::map<std::string, std::uint64_t> sizes_;
};

}  // namespace

Result<BackupReport> backup_through(const BackupChannel& channel, const std::filesystem::path& to,
                                    const BackupOptions& options) {
  if (!channel) return Error(varve::Errc::invalid_argument, "the BackupChannel is empty");
  if (options.time_percent < 1 || options.time_percent > 100)
    return Error(varve::Errc::invalid_argument, "BackupOptions::time_percent must be 1 to 100");
  if (options.pause_max < Millis(1) || options.pause_max > backup_pause_max)
    return Error(varve::Errc::invalid_argument,
                 "BackupOptions::pause_max must be 1 ms to 1 minute");
  if (!options.previous.empty() && !path_exists(options.previous / backup_stamp)) {
    return Error(varve::Errc::invalid_argument,
                 options.previous.string() +
                     " is not a backup of a running broker, or a broker has started on it; name "
                     "another previous backup, or none");
  }
  BackupTarget target(to, options.file_mode);
  if (options.keep_incomplete) target.keep_if_incomplete();
  BackupClient client(channel, options);
  VARVE_TRY(client.connect());
  VARVE_TRY(target.open());
  ArchiveDownloads archives(client, options);
  std::size_t most_logs = 0;
  for (int without_cut = 0, without_progress = 0;; client.release_all()) {
    client.next_attempt();
    BackupAttempt attempt(client, target, archives, options);
    auto report = attempt.run();
    if (report || report.error() != backup_state_lost) return report;
    without_cut = attempt.has_cut() ? 0 : without_cut + 1;
    without_progress = attempt.logs_copied() > most_logs ? 0 : without_progress + 1;
    most_logs = std::max(most_logs, attempt.logs_copied());
    if (without_cut == attempts_without_cut_max ||
        without_progress == attempts_without_progress_max) {
      return Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                   report.error().context() + "; repeat the backup when the broker is stable");
    }
  }
}

Result<BackupReport> backup(const Broker& broker, const std::filesystem::path& to,
                            const BackupOptions& options) {
  return backup_through([&](const std::string& request) { return answer_backup(broker, request); },
                        to, options);
}

Result<std::string> answer_backup(const Broker& broker, const std::string& request) {
  Service& service = *broker.service();
  VARVE_TRY(service.check_process());
  return wait_for<Result<std::string>>(
      [&](auto done) { relay_backup(service, request, std::move(done)); });
}

}  // namespace varve::inline v0::stream
