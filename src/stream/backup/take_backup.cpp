// Takes a backup: chooses a consistent cut, and downloads each log up to it.
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "stream/backup/backup_client.hpp"
#include "stream/backup/backup_relay.hpp"
#include "stream/backup/backup_target.hpp"
#include "stream/backup/log_download.hpp"
#include "stream/partition/partition.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::stream {
namespace {

// Limits for consecutive attempts. One that gets no cut may have delayed commits for long.
constexpr int attempts_without_cut_max = 3;
constexpr int attempts_without_progress_max = 20;

class BackupAttempt {
 public:
  BackupAttempt(BackupClient& client, BackupTarget& target, const BackupOptions& options)
      : client_(client), target_(target), options_(options) {}

  Result<BackupReport> run() {
    VARVE_TRY(choose_cut());
    has_cut_ = true;
    for (const char* table : {metadata_table, groups_table, transactions_table})
      VARVE_TRY(copy_log(table, {BackupAction::prepare, {}, pause_, table}));
    for (std::size_t done = 0;; ++done) {
      client_.report_progress(done, cut_.size());
      if (done == cut_.size()) break;
      VARVE_TRY(copy_partition(cut_[done]));
      client_.release(cut_[done].id);
    }
    if (!deleted_.empty()) VARVE_TRY(drop_deleted_topics());
    BackupReport report{sizes_.size()};
    std::set<std::string> folders;
    for (const auto& [folder, size] : sizes_) {
      folders.insert(folder);
      report.bytes += size;
    }
    VARVE_TRY(target_.commit(backup_stamp, folders));
    return report;
  }

  bool has_cut() const { return has_cut_; }
  std::size_t logs_copied() const { return sizes_.size(); }

 private:
  static std::string folder_of(const BackupPartition& partition) {
    return Partition::folder_name(partition.id, partition.topic_id);
  }

  // The logs' starts are older than the groups' offsets, and their ends are newer. No transaction
  // commits between the offsets and the ends.
  Result<void> choose_cut() {
    VARVE_TRY_ASSIGN(const BackupAnswer listed, client_.ask({BackupAction::begin}));
    has_deltas_ = listed.token != 0;
    if (options_.include_archived && !has_deltas_) {
      return Error(Errc::unsupported_version,
                   "not all nodes are known to support backups of archived records; upgrade them, "
                   "or leave out archived records");
    }
    VARVE_TRY_ASSIGN(const auto before, hold(listed.partitions));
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
      const auto start = static_cast<std::int64_t>(answers[i]->token);
      if (options_.include_archived && start < held.back().start)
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
    return copy_log(metadata_table, step);
  }

  Result<void> copy_partition(const BackupPartition& partition) {
    if (partition.end == 0) return {};
    const std::string folder = folder_of(partition);
    if (const auto copied = copy_log(folder, {BackupAction::prepare, partition}); !copied)
      return allow_deleted(partition, copied.error());
    // An empty snapshot shows that the folder must exist. The state is replayed from the log.
    return target_.add_producers(folder, ProducerState().encode(0));
  }

  Result<void> copy_log(const std::string& folder, const BackupStep& prepare) {
    std::optional<std::int64_t> archive_start;
    if (archive_starts_.contains(folder)) archive_start = archive_starts_.at(folder);
    // Tables are encoded anew for each backup.
    const bool reuses = has_deltas_ && is_partition_folder(folder);
    LogDownload download(client_, target_, options_, folder, reuses);
    VARVE_TRY_ASSIGN(const std::uint64_t size, download.run(prepare, archive_start));
    sizes_[folder] = size;
    return {};
  }

  BackupClient& client_;
  BackupTarget& target_;
  const BackupOptions& options_;
  bool has_deltas_ = false;
  bool has_cut_ = false;
  std::uint64_t pause_ = 0;
  std::vector<BackupPartition> cut_;
  std::map<std::string, std::int64_t> archive_starts_;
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
  std::size_t most_logs = 0;
  for (int without_cut = 0, without_progress = 0;; client.release_all()) {
    client.next_attempt();
    BackupAttempt attempt(client, target, options);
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
