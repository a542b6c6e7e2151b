#include "stream/node/node_findings.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "stream/api/checks.hpp"
#include "stream/base/disk_budget.hpp"
#include "stream/node/broker_node.hpp"
#include "varve/detail/base/certificate_registry.hpp"

namespace varve::inline v0::stream {
namespace {

const char* remedy_for(Health health) {
  switch (health) {
    case Health::down:
      return "start it and check the network; if it is lost for good, see 'varve node remove'";
    case Health::cut_off:
    case Health::no_majority:
      return "restore a majority of the nodes, and do not restart those that run";
    case Health::disk_full:
      return "free disk space, or lower the retention of its topics";
    case Health::catching_up:
      return "wait, and restart no other node meanwhile";
    default:
      return "check its disk and the kernel's log";
  }
}

// As a leader describes them, also if they follow.
std::vector<PartitionDescription> faults_in(const BrokerNode& node, const TopicMetadata& topic) {
  std::vector<PartitionDescription> all;
  for (TopicPartition id{topic.name, 0}; id.partition < std::ssize(topic.partitions);
       ++id.partition) {
    const auto partition = node.find_partition(id);
    if (!partition) continue;
    Status status = partition->replica_view().status;
    if (status.code != Errc::storage_error)
      status = {Errc::none, describe_damage(partition->damage().ranges())};
    if (!status.ok() || !status.message.empty()) all.push_back({id, std::move(status)});
  }
  return all;
}

// Of the whole process.
void add_certificate_findings(Findings& all) {
  static constexpr Check reload{"certificate-reload", Severity::warning};
  static constexpr Check expiring{"certificate-expiring", Severity::warning};
  static constexpr Check expired{"certificate-expired", Severity::error};
  for (const CertificateStatus& one : certificate_status()) {
    const std::string file = one.file.string();
    if (one.reload_failing)
      all.emplace_back(reload,
                       fmt::format("the TLS files with {} cannot be loaded, so their earlier "
                                   "content is in use and the next start would fail",
                                   file),
                       "repair them; see certificate_reload_failed in the log");
    if (!one.expiring) continue;
    const auto left =
        one.expiry - std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
    // A list of authorities may have one that no peer uses.
    const bool is_authority = !detail::is_own_certificate(one.file);
    const bool has_expired = left.count() <= 0;
    all.emplace_back(
        has_expired && !is_authority ? expired : expiring,
        has_expired
            ? fmt::format("a certificate in {} has expired, so connections that need it fail", file)
            : fmt::format("a certificate in {} expires within {} h", file,
                          std::chrono::ceil<std::chrono::hours>(left).count()),
        is_authority ? "renew that CA, or remove it from the file if no peer needs it"
                     : "renew it; the broker loads the new files without a restart");
  }
}

}  // namespace

Finding health_finding(Health health, std::string cause) {
  const Severity severity = health == Health::catching_up ? Severity::warning : Severity::error;
  Finding finding({to_text(health), severity}, std::move(cause), remedy_for(health));
  finding.stops_serving = has_dead_disk(health);
  return finding;
}

void add_partition_findings(std::span<const PartitionDescription> partitions, const Check& failed,
                            Findings& all) {
  const auto add = [&](const Check& check, std::string_view what, const char* remedy, auto has) {
    const auto first = std::ranges::find_if(partitions, has);
    if (first == partitions.end()) return;
    const Status& status = first->status;
    const std::string_view why =
        status.message.empty() ? to_text(status.code) : std::string_view(status.message);
    const auto count = static_cast<std::size_t>(std::ranges::count_if(partitions, has));
    all.emplace_back(check,
                     fmt::format("{} {}: {}", what, some_partitions(count, first->id),
                                 why.substr(0, why.find('\n'))),
                     remedy, FindingScope{first->id.topic, first->id.partition});
  };
  add(failed, "a failure has stopped", "fix the cause, and the log reopens; see partition_offline",
      [](const PartitionDescription& one) {
        return !one.status.ok() && one.status.code != Errc::unknown_topic_or_partition;
      });
  add(checks::damaged, "records are damaged in",
      "choose another leader with 'varve partition reassign', or stop a single node and run "
      "'varve salvage'",
      [](const PartitionDescription& one) {
        return one.status.ok() && !one.status.message.empty();
      });
}

void add_node_findings(BrokerNode& node, Findings& all) {
  const Counters& counters = node.context().counters;
  const bool is_single = node.catalog().cluster() == nullptr;
  // In a cluster it is the node's Health.
  if (is_single && (counters.disk_full != 0 || node.context().disk->lacks_inodes()))
    all.push_back(health_finding(
        Health::disk_full, counters.disk_full != 0
                               ? "the broker refuses producers for lack of disk space"
                               : std::string("the broker cannot create files: ") + inode_shortage));
  // A cluster does not follow one clock; see clock-skew.
  if (const std::uint64_t delay = counters.expiry_delay_seconds; is_single && delay > 60)
    all.emplace_back(checks::clock_skew,
                     fmt::format("the clock has jumped ahead, so expiry lags by {} s", delay),
                     "correct the clock; if it is right, wait, or restart the broker");
  add_certificate_findings(all);
  for (Finding& one : process_findings().collect()) all.push_back(std::move(one));
  if (node.tiering() != nullptr && node.tiering()->is_failing())
    all.emplace_back(checks::tier_failing,
                     "work on the object store is failing, so the disk can fill",
                     "see tier_failed in the log, or tier_unclaimed after a restore");
  if (counters.partitions_offline + counters.partitions_damaged == 0) return;
  for (const TopicPtr& topic : node.catalog().topics())
    add_partition_findings(faults_in(node, *topic),
                           is_single ? checks::offline : checks::replica_failed, all);
}

}  // namespace varve::inline v0::stream
