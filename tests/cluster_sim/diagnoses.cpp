#include "cluster_sim/diagnoses.hpp"

#include "cluster_sim/clients.hpp"
#include "cluster_sim/world.hpp"
#include "simos/network.hpp"
#include "stream/health/diagnosis.hpp"

namespace varve::cluster_sim {
namespace {

stream::Findings diagnose_on(Node& node) {
  stream::Findings all;
  node.call([&](stream::Broker& broker) {
    all = stream::wait_for<stream::Findings>(
        [&](const auto& done) { stream::diagnose(*broker.service(), done); });
  });
  return all;
}

bool commits_offset(stream::Service& service, const stream::TopicPartition& of) {
  return service.ask(stream::CommitOffsets{{"insistent"}, {{of, 0}}}).items.at(0) ==
         stream::Errc::none;
}

bool reads_oldest(stream::Service& service, const stream::TopicPartition& from) {
  const auto start = service.ask(stream::ListOffset{from, stream::ListOffset::earliest});
  if (!start.status.ok()) return false;
  const stream::FetchRequest request{
      {{from, start.offset, 1}}, stream::Isolation::read_uncommitted, 500ms};
  const stream::FetchedPartition fetched =
      stream::wait_for<stream::FetchResult>([&](const auto& done) {
        service.fetch(request, done);
      }).at(0);
  return fetched.status.ok() &&
         (!fetched.batches.empty() || fetched.high_watermark <= start.offset);
}

// Whether a read_committed consumer can reach `end`, which the first attempt sets.
bool reads_newest(stream::Service& service, const stream::TopicPartition& from, std::int64_t& end) {
  const auto now = service.ask(stream::DescribePartitions{{from}}).at(0);
  if (!now.status.ok()) return false;
  end = std::min(end, now.high_watermark);
  return now.last_stable_offset >= end;
}

}  // namespace

std::string describe_findings(const stream::Findings& all) {
  std::string text;
  for (const stream::Finding& one : all) text += fmt::format("[{}: {}] ", one.check, one.cause);
  return all.empty() ? "no finding" : text;
}

void Diagnoses::insist(Node& node, stream::Broker& broker) {
  stream::Service& service = *broker.service();
  for (;;) {
    pace(world_, 700ms);
    const PartitionId id = scheduler().random().below(world_.ledger.partitions().size());
    const stream::TopicPartition address = world_.ledger.partitions()[id].address();
    const auto request = static_cast<Request>(scheduler().random().below(4));
    const Time began = scheduler().now();
    waits_[node.host.id] = {node.session(), request, address, began};
    std::int64_t end = INT64_MAX;
    const auto succeeds = [&] {
      if (request == Request::write) return write_once(world_, broker, id).has_value();
      if (request == Request::commit) return commits_offset(service, address);
      return request == Request::read_oldest ? reads_oldest(service, address)
                                             : reads_newest(service, address, end);
    };
    // Lost records stay unreadable.
    while (!succeeds() && world_.clients_write && scheduler().now() < began + 2 * limit)
      scheduler().sleep(1s);
    waits_.erase(node.host.id);
  }
}

void Diagnoses::sample_faults() {
  const Store& store = *world_.store;
  for (const Node& node : world_.nodes) {
    const int number = node.host.id;
    const simos::Disk& disk = node.disk;
    const auto has_bad_link = [&](const Node& other) {
      const auto is_bad = [](const simos::Link& link) {
        return link.is_cut || link.bytes_per_second < 100'000'000;
      };
      return is_bad(simos::network().link(number, other.host.id)) ||
             is_bad(simos::network().link(other.host.id, number)) ||
             other.delayed_until > scheduler().now();
    };
    const std::pair<Fault, bool> faults[] = {
        {Fault::process, node.session() == 0 || node.is_paused()},
        {Fault::link, std::ranges::any_of(world_.nodes, has_bad_link)},
        {Fault::full, disk.is_full || world_.is_flooded},
        {Fault::hung, disk.hangs},
        {Fault::failed, disk.has_failed || disk.fails_reads || disk.fails_once},
        {Fault::slow, disk.sync_latency != world_.features.sync_latency},
        {Fault::store, store.has_fault_for(number)},
        {Fault::data, world_.repairs.has_lost_disk || world_.repairs.may_lack_replicas()}};
    for (const auto& [fault, is_present] : faults)
      if (is_present) faulty_at_[{fault, number}] = scheduler().now();
  }
}

bool Diagnoses::has_had(Fault fault, std::int32_t id) const {
  return std::ranges::any_of(world_.nodes, [&](const Node& node) {
    const auto found = faulty_at_.find({fault, node.host.id});
    return (id < 0 || node.id == id) && found != faulty_at_.end() &&
           found->second >= scheduler().now() - limit;
  });
}

bool Diagnoses::has_lost_records(std::string_view topic) const {
  const Ledger& ledger = world_.ledger;
  for (PartitionId id = 0; id < ledger.partitions().size(); ++id)
    if (ledger.partitions()[id].topic.name == topic && ledger.has_excuses(id)) return true;
  return false;
}

// Symptoms, such as "stalled" and "under-replicated", name no cause.
bool Diagnoses::names_cause(const stream::Finding& finding, const Wait& wait) const {
  using enum Fault;
  static const std::map<std::string, std::vector<Fault>> faults_by_check{
      {"down", {process, link, data}},
      {"no-majority", {data}},
      {"cut-off", {link}},
      {"link-broken", {link}},
      {"disk-full", {full}},
      {"disk-hung", {hung}},
      {"disk-failed", {failed}},
      {"disk-slow", {slow}},
      {"offline", {full, failed, data}},
      {"replica-failed", {full, failed, data}},
      {"damaged", {failed, data}},
      {"leaderless", {data}},
      {"tier-failing", {store}},
      {"store-hung", {store}}};
  const Request request = wait.request;
  const std::string& topic = finding.scope.topic;
  const bool is_own_log = topic.starts_with('(');
  const bool is_job = request == Request::job;  // a share consumer reads all topics
  const bool reads_old = is_job || request == Request::read_oldest;
  if (finding.check == "queue-full" || finding.check == "dead-letters-blocked")
    return is_job && world_.features.queues && finding.scope.group == "workers";
  // Of the codes with which requests fail, only this one comes with a cause.
  const auto has = [&](const char* text) { return finding.cause.find(text) != std::string::npos; };
  if (finding.check == "offline" && has(" fail ") && !has(" with storage_error")) return false;
  if (finding.check == "open-transaction") return is_job || request == Request::read_newest;
  if (!is_job && !topic.empty() && !is_own_log && topic != wait.subject.topic) return false;
  if (finding.check == "damaged" && reads_old && has_lost_records(topic)) return true;
  const auto found = faults_by_check.find(finding.check);
  return found != faults_by_check.end() && std::ranges::any_of(found->second, [&](Fault fault) {
           return has_had(fault, finding.node) && (fault != store || reads_old);
         });
}

void Diagnoses::see_job() {
  for (auto& [number, wait] : job_waits_) wait.since = scheduler().now();
}

// A client is paused with its broker. A share consumer waits while the group gets no job, although
// one is due. Without producers, the last ones may all be locked by consumers that have died.
void Diagnoses::restart_idle_waits() {
  const Time now = scheduler().now();
  for (const Node& node : world_.nodes) {
    const int number = node.host.id;
    if (node.is_paused() && waits_.contains(number)) waits_[number].since = now;
    if (!world_.features.has_share_consumer(number)) continue;
    Wait& wait = job_waits_[number];
    if (wait.session != node.session() || node.session() == 0 || node.is_paused() ||
        !world_.clients_write ||
        (now > wait.since + 2s && !world_.ledger.first_undelivered({.share_group = true})))
      wait = {node.session(), Request::job, {}, now};
  }
}

// A client needs some seconds to notice that a fault has ended, so a recent finding counts too.
void Diagnoses::judge(const Node& node, Wait& wait, const stream::Findings& all,
                      Time asked_at) const {
  const bool is_stuck = asked_at >= wait.since + limit;
  for (const stream::Finding& one : all) {
    if (!names_cause(one, wait)) continue;
    wait.explained_at = scheduler().now();
    if (is_stuck) count("explained." + one.check);
  }
  if (!is_stuck) return;
  const bool is_job = wait.request == Request::job;
  count(is_job ? "check.stuck_queue" : "check.stuck_client");
  if (wait.explained_at >= asked_at - limit / 2) return;
  constexpr std::array names{"a write to", "a commit for", "the oldest record of",
                             "the newest record of"};
  const std::string what =
      is_job ? "the next job"
             : fmt::format("{} {}-{}", names.at(static_cast<std::size_t>(wait.request)),
                           wait.subject.topic, wait.subject.partition);
  violate("a stuck client has a finding that names the cause",
          fmt::format("on node {}, {} takes {} s, with {}", node.host.id, what,
                      (asked_at - wait.since) / 1s, describe_findings(all)));
}

void Diagnoses::examine(Node& node) {
  const Time asked_at = scheduler().now();
  const std::uint32_t session = node.session();
  // A wait that ends during the diagnosis is erased, or begins again.
  const auto long_waits = [&] {
    std::vector<Wait*> found;
    for (auto* const waits : {&waits_, &job_waits_}) {
      const auto own = waits->find(node.host.id);
      if (own != waits->end() && own->second.session == session && node.session() == session &&
          asked_at >= own->second.since + limit / 2)
        found.push_back(&own->second);
    }
    return found;
  };
  if (long_waits().empty()) return;
  const stream::Findings all = diagnose_on(node);
  for (Wait* const wait : long_waits()) judge(node, *wait, all, asked_at);
}

void Diagnoses::watch() {
  for (Node& node : world_.nodes) {
    scheduler().spawn(*simos::this_thread->process, [this, &node] {
      for (;; scheduler().sleep(2s)) examine(node);
    });
  }
  for (;; scheduler().sleep(100ms)) {
    sample_faults();
    restart_idle_waits();
  }
}

bool Diagnoses::is_lasting(const stream::Finding& finding) const {
  const bool has_lost_data =
      world_.ledger.has_excuses() || std::ranges::any_of(faulty_at_, [](const auto& one) {
        return one.first.first == Fault::data;
      });
  const bool has_failed_sync = faulty_at_.lower_bound({Fault::failed, 0}) !=
                               faulty_at_.upper_bound({Fault::failed, INT32_MAX});
  const bool is_unreadable =
      finding.check == "damaged" ||
      (finding.check == "offline" && finding.cause.find("reads fail ") != std::string::npos);
  // The last two are about the application. Its groups commit only now and then, and its workers
  // fail enough jobs to fill their small queue.
  return ((finding.check == "kept-copies" || finding.check == "journal-damaged") &&
          has_lost_data) ||
         (finding.check == "journal-damaged" && has_failed_sync) ||
         (is_unreadable && has_lost_records(finding.scope.topic)) ||
         (finding.check == "upgrade-held" && world_.upgrade.may_be_held()) ||
         finding.check == "never-committed" ||
         (finding.check == "queue-full" && world_.features.queues && world_.clients_write);
}

std::string Diagnoses::any_finding() {
  for (Node& node : world_.nodes) {
    stream::Findings all = diagnose_on(node);
    std::erase_if(all, [this](const stream::Finding& one) { return is_lasting(one); });
    if (!all.empty()) return fmt::format("node {} has {}", node.host.id, describe_findings(all));
    std::string problem;
    if (world_.features.level_holders != 0)
      node.call([&](stream::Broker& broker) { problem = world_.upgrade.problem_on(broker); });
    if (!problem.empty()) return fmt::format("node {} has {}", node.host.id, problem);
  }
  return {};
}

}  // namespace varve::cluster_sim
