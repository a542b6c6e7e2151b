#include "telemetry/broker_metrics.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <future>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/admin/group_lag.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/health/diagnosis.hpp"
#include "telemetry/cluster_metrics.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::telemetry {
namespace {

using detail::prometheus_label;
using detail::PrometheusText;

constexpr std::size_t group_name_bytes_max = 255;

// Such a group has no series for single partitions. A service may leave one behind at each start.
bool is_long_idle(const stream::GroupDescription& group) {
  return stream::Millis(group.idle_ms) >= std::chrono::hours(1);
}

// A metric whose labels come from clients, with a limit on its series.
class Family {
 public:
  Family(std::string_view name, std::string_view help, std::size_t series_max)
      : name_(name), series_max_(series_max) {
    text_.head(name, help, name.ends_with("_total") ? "counter" : "gauge");
  }

  template <class Value>
  void add(const std::string& labels, Value value) {
    if (++series_ <= series_max_) text_.sample(name_, "", labels, value);
  }

  bool is_truncated() const noexcept { return series_ > series_max_; }
  std::string take() { return text_.take(); }

 private:
  std::string_view name_;
  std::size_t series_max_;
  std::size_t series_ = 0;
  PrometheusText text_;
};

bool is_elsewhere(stream::Errc code) {
  return code == stream::Errc::not_leader_or_follower || code == stream::Errc::leader_not_available;
}

// A callback that may outlive the scrape, and the future that it completes.
template <class T>
stream::Done<T> completing(std::future<T>& future) {
  auto promise = std::make_shared<std::promise<T>>();
  future = promise->get_future();
  return [promise](T value) { promise->set_value(std::move(value)); };
}

// Asks for every topic and group at once, so that one stalled partition hides only its own topic
// and the groups that read it.
class Scrape {
 public:
  Scrape(stream::Service& service, const MetricsOptions& options)
      : series_max_(options.series_max),
        deadline_(std::chrono::steady_clock::now() + options.timeout) {
    if (series_max_ == 0) return;
    service.direct().describe_disk(completing(disk_));
    // A node of a cluster reports the partitions that it leads, and groups if it coordinates them.
    ask_topics(service.direct());
    ask_groups(service);
  }

  void write(PrometheusText& text) {
    add_holds();
    add_topics();
    add_groups();
    for (Family& one : families_) {
      truncated_ = truncated_ || one.is_truncated();
      text.append(one.take());
    }
    text.single("metrics_truncated", "1 if series were left out because of a limit.",
                truncated_ ? 1 : 0);
    text.single("metrics_timed_out", "Topics and groups that failed or did not respond in time.",
                late_);
  }

 private:
  struct Topic {
    std::string label{};
    std::future<std::vector<stream::PartitionDescription>> partitions{};
  };
  struct Group {
    std::string label{};
    std::size_t members = 0;
    bool is_idle = false;
    std::future<stream::Listing<stream::PartitionLag>> lags{};
  };

  void ask_topics(stream::Service& service) {
    for (const stream::TopicPtr& topic : service.catalog().topics()) {
      if (topics_.size() == series_max_) {
        truncated_ = true;
        break;
      }
      topics_.push_back({prometheus_label("topic", topic->name)});
      service.send(stream::DescribePartitions{stream::partitions_of(*topic), false},
                   completing(topics_.back().partitions));
    }
  }

  void ask_groups(stream::Service& service) {
    std::set<std::string> labels;  // a name with invalid UTF-8 can have the label of another
    // Only the coordinator reports groups, and it answers these from memory.
    auto all = service.direct().ask(stream::ListGroups{}).items;
    // A limit then leaves out the groups that were used longest ago.
    std::ranges::stable_sort(all, {}, [](const stream::GroupDescription& group) {
      return std::pair(group.state == stream::GroupState::empty, group.idle_ms);
    });
    std::size_t idle = 0;
    for (const stream::GroupDescription& group : all) {
      if (groups_.size() == series_max_ || group.group.size() > group_name_bytes_max ||
          (is_long_idle(group) && ++idle > series_max_ / 10) ||
          !labels.insert(prometheus_label("group", group.group)).second) {
        truncated_ = true;
        continue;
      }
      groups_.push_back({prometheus_label("group", group.group),
                         service.direct().ask(stream::DescribeGroup{group.group}).members.size(),
                         is_long_idle(group)});
      stream::group_lag(service, group.group, completing(groups_.back().lags));
    }
  }

  template <class T>
  bool arrives(const std::future<T>& future) {
    const bool ready = future.wait_until(deadline_) == std::future_status::ready;
    if (!ready) ++late_;
    return ready;
  }

  Family& family(std::string_view name, std::string_view help) {
    return families_.emplace_back(name, help, series_max_);
  }

  static std::string with_partition(const std::string& labels, std::int32_t partition) {
    return labels + ',' + prometheus_label("partition", std::to_string(partition));
  }

  void add_holds() {
    Family& size = family("hold_bytes", "Bytes on disk that holds of one kind keep.");
    Family& age = family("hold_age_seconds", "Age of the oldest hold of one kind.");
    if (!disk_.valid() || !arrives(disk_)) return;
    std::map<stream::HoldKind, stream::Hold> kinds;
    for (const stream::Hold& one : disk_.get().holds) {
      stream::Hold& sum = kinds[one.kind];
      sum.bytes += one.bytes;
      sum.age = std::max(sum.age, one.age);
    }
    for (const auto& [kind, sum] : kinds) {
      const std::string label = prometheus_label("kind", stream::rule_of(kind).name);
      size.add(label, sum.bytes);
      if (sum.age) age.add(label, sum.age->count() / 1000);
    }
  }

  void add_topics() {
    Family& records = family("topic_records_in_total", "Records appended.");
    Family& in = family("topic_bytes_in_total", "Bytes of appended batches.");
    Family& out = family("topic_bytes_out_total", "Bytes of fetched batches.");
    Family& size = family("topic_size_bytes", "Size on disk.");
    Family& count = family("topic_partitions", "Partitions.");
    Family& offline = family("topic_partitions_offline", "Partitions that fail their requests.");
    Family& start = family("partition_start_offset", "Offset of the first retained record.");
    Family& high = family("partition_high_watermark", "End of the committed records.");
    Family& stable = family("partition_last_stable_offset", "Where read_committed consumers stop.");
    Family& held = family("partition_held_back_records", "Offsets behind an open transaction.");
    Family& part_size = family("partition_size_bytes", "Size on disk.");
    Family& damaged =
        family("partition_damaged_records", "Offsets in a range that cannot be read.");
    for (Topic& topic : topics_) {
      if (!arrives(topic.partitions)) continue;
      const auto partitions = topic.partitions.get();
      stream::PartitionDescription sum;
      std::size_t failed = 0;
      for (const stream::PartitionDescription& one : partitions) {
        sum.records_in += one.records_in;
        sum.bytes_in += one.bytes_in;
        sum.bytes_out += one.bytes_out;
        sum.size_bytes += one.size_bytes;
        for (const stream::DamagedRange& range : one.damage) {
          damaged.add(with_partition(topic.label, one.id.partition) + ',' +
                          prometheus_label("begin", std::to_string(range.begin)) + ',' +
                          prometheus_label("end", std::to_string(range.end)),
                      range.end - range.begin);
        }
        if (!one.status.ok()) {
          if (!is_elsewhere(one.status.code)) ++failed;
          continue;
        }
        const std::string labels = with_partition(topic.label, one.id.partition);
        start.add(labels, one.log_start_offset);
        high.add(labels, one.high_watermark);
        stable.add(labels, one.last_stable_offset);
        held.add(labels, one.held_back());
        part_size.add(labels, one.size_bytes);
      }
      records.add(topic.label, sum.records_in);
      in.add(topic.label, sum.bytes_in);
      out.add(topic.label, sum.bytes_out);
      size.add(topic.label, sum.size_bytes);
      count.add(topic.label, partitions.size());
      offline.add(topic.label, failed);
    }
  }

  void add_groups() {
    Family& members = family("group_members", "Members of the group.");
    Family& lag = family("group_lag_records", "Offsets that the group has yet to commit.");
    Family& part_lag = family("group_partition_lag_records", "The lag in one partition.");
    Family& committed = family("group_committed_offset", "The offset that the group reads next.");
    for (Group& group : groups_) {
      members.add(group.label, group.members);
      if (!arrives(group.lags)) continue;
      const auto lags = group.lags.get();
      if (lags.error != stream::Errc::none) ++late_;
      std::map<std::string, stream::Total> topic_lags;  // by labels
      for (const stream::PartitionLag& one : lags.items) {
        const std::string topic =
            group.label + ',' + prometheus_label("topic", one.partition.topic);
        const std::string labels = with_partition(topic, one.partition.partition);
        if (one.committed >= 0 && !group.is_idle) committed.add(labels, one.committed);
        if (one.lag >= 0 && !group.is_idle) part_lag.add(labels, one.lag);
        topic_lags[topic].add(one.lag);
      }
      for (const auto& [labels, sum] : topic_lags)
        if (const auto shown = sum.shown()) lag.add(labels, *shown);
    }
  }

  const std::size_t series_max_;
  const std::chrono::steady_clock::time_point deadline_;
  std::future<stream::DiskReport> disk_;
  std::vector<Topic> topics_;
  std::vector<Group> groups_;
  std::deque<Family> families_;
  bool truncated_ = false;
  std::size_t late_ = 0;
};

void write_findings(stream::Service& service, PrometheusText& text) {
  std::map<std::string, std::uint64_t> counts;  // by labels
  std::uint64_t errors = 0;
  const stream::Findings all = stream::known_findings(service);
  for (const stream::Finding& one : all) {
    ++counts[prometheus_label("check", one.check) + ',' +
             prometheus_label("severity", stream::to_text(one.severity))];
    if (one.severity == stream::Severity::error) ++errors;
  }
  text.single("health_errors", "Findings that are errors.", errors);
  text.single("health_warnings", "Findings that are warnings.", all.size() - errors);
  text.head("health_findings", "Findings of one check.", "gauge");
  for (const auto& [labels, count] : counts) text.sample("health_findings", "", labels, count);
}

}  // namespace

void write_broker_metrics(stream::Service& service, const MetricsOptions& options,
                          PrometheusText& text) {
  text.head("broker_info", "Always 1; the labels identify the broker.", "gauge");
  text.sample("broker_info", "",
              prometheus_label("version", VARVE_VERSION_STRING) + ',' +
                  prometheus_label("cluster_id", service.catalog().cluster_id()),
              1);
  service.counters().each(
      [&](auto name, auto help, auto value) { text.single(name, help, value); });
  write_findings(service, text);
  write_cluster_metrics(service, text);
  if (service.options().tier.store) text.append(stream::prometheus_text(service.tier_metrics()));
  Scrape(service, options).write(text);
}

}  // namespace varve::inline v0::telemetry
