#include "varve/prometheus.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

#include "varve/detail/base/prometheus_text.hpp"

namespace varve::inline v0 {
namespace detail {
namespace {

template <class One>
std::string label_of(const One& one) {
  return prometheus_label("log", one.log);
}

double seconds(std::uint64_t nanoseconds) { return static_cast<double>(nanoseconds) / 1e9; }

void put(PrometheusText& text, std::string_view name, const std::string& label,
         const Histogram& histogram) {
  std::uint64_t so_far = 0;
  for (std::size_t i = 0; i < Histogram::bounds_count; ++i) {
    so_far += histogram.counts[i];
    const auto bound = static_cast<std::uint64_t>(Histogram::bound(i).count());
    text.sample(name, "_bucket", label + ",le=\"" + detail::prometheus_number(seconds(bound)) + '"',
                so_far);
  }
  text.sample(name, "_bucket", label + ",le=\"+Inf\"", histogram.count());
  text.sample(name, "_sum", label, seconds(histogram.sum_nanoseconds));
  text.sample(name, "_count", label, histogram.count());
}

}  // namespace
}  // namespace detail

std::string prometheus_text(std::span<const LogMetrics> logs, MetricKinds kinds) {
  detail::PrometheusText text;
  for (const MetricInfo& info : metric_table()) {
    if (kinds == MetricKinds::gauges && (!info.gauge || info.own)) continue;
    if (info.field == &Metrics::compaction_milliseconds) continue;  // in seconds, below
    text.head(info.name, info.help, info.gauge ? "gauge" : "counter");
    for (const LogMetrics& one : logs)
      text.sample(info.name, "", detail::label_of(one), one.metrics.*info.field);
  }
  if (kinds == MetricKinds::gauges) return text.take();
  // Prometheus expects base units, and the table holds integers only.
  constexpr std::string_view compaction = "compaction_duration_seconds";
  text.head(compaction, "Duration of the last pass of compaction.", "gauge");
  for (const LogMetrics& one : logs)
    text.sample(compaction, "", detail::label_of(one),
                static_cast<double>(one.metrics.compaction_milliseconds) / 1e3);
  for (const HistogramInfo& info : histogram_table()) {
    text.head(info.name, info.help, "histogram");
    for (const LogMetrics& one : logs)
      detail::put(text, info.name, detail::label_of(one), one.metrics.*info.field);
  }
  return text.take();
}

std::string prometheus_text(std::span<const LogReplication> logs) {
  detail::PrometheusText text;
  const auto put_all = [&](std::string_view name, std::string_view help, auto value,
                           std::string_view type = "gauge") {
    text.head(name, help, type);
    for (const LogReplication& one : logs)
      text.sample(name, "", detail::label_of(one), value(one.replication));
  };
  const auto put_members = [&](std::string_view name, std::string_view help, auto value) {
    text.head(name, help, "gauge");
    for (const LogReplication& one : logs)
      for (const Replication::Member& member : one.replication.members)
        if (const auto known = value(member))
          text.sample(
              name, "",
              detail::label_of(one) + ',' + detail::prometheus_label("member", member.address),
              *known);
  };
  using Role = Replication::Role;
  using Member = Replication::Member;

  constexpr std::string_view role_name = "replication_role";
  text.head(role_name, "1 for the role that this replica has, 0 for the others.", "gauge");
  for (const LogReplication& one : logs)
    for (const Role role : {Role::follower, Role::candidate, Role::leader, Role::none})
      text.sample(role_name, "",
                  detail::label_of(one) + ',' + detail::prometheus_label("role", to_text(role)),
                  one.replication.role == role ? 1 : 0);
  put_all("replication_failed", "1 if this replica has failed and no longer participates.",
          [](const Replication& now) { return now.failure ? 1 : 0; });
  put_all("replication_epoch", "The latest epoch that this replica knows of.",
          [](const Replication& now) { return now.epoch.value; });
  put_all("replication_high_watermark",
          "Offset below which this replica knows records to be committed.",
          [](const Replication& now) { return now.high_watermark.value; });
  put_all("replication_voters", "Members that vote.", [](const Replication& now) {
    return std::count_if(now.members.begin(), now.members.end(),
                         [](const Member& member) { return member.votes; });
  });
  put_all(
      "replication_repaired_total", "Damaged entries repaired from other replicas.",
      [](const Replication& now) { return now.repaired; }, "counter");
  put_all(
      "replication_differences_total", "Ranges of the log that differ from the leader's.",
      [](const Replication& now) { return now.differences; }, "counter");
  put_members("replication_member_lag_entries", "Entries that the member lacks.",
              [](const Member& member) { return member.lag; });
  put_members("replication_member_last_contact_seconds",
              "Time since the leader last received a message from the member.",
              [](const Member& member) {
                std::optional<double> seconds;
                if (member.last_contact)
                  seconds = std::chrono::duration<double>(*member.last_contact).count();
                return seconds;
              });
  put_members("replication_member_in_sync", "1 if the member responds and is caught up.",
              [](const Member& member) {
                return member.lag ? std::optional<int>(member.in_sync ? 1 : 0) : std::nullopt;
              });
  return text.take();
}

}  // namespace varve::inline v0
