#include "stream/admin/topic_report.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "stream/admin/topic_replication.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::stream {
namespace {

// A partition that does not exist is asked too, for its own error.
bool is_within_reach(const Catalog& catalog, const TopicPartition& id, Reach reach) {
  if (reach != Reach::led) return reach == Reach::all;
  const TopicPtr topic = catalog.topic(id.topic);
  const auto index = static_cast<std::size_t>(id.partition);
  return !topic || index >= topic->partitions.size() || topic->partitions[index].leader >= 0;
}

bool have_same_leaders(const TopicMetadata& before, const TopicMetadata& after) {
  return std::ranges::equal(before.partitions, after.partitions, [](const auto& a, const auto& b) {
    return a.leader == b.leader && a.leader_epoch == b.leader_epoch;
  });
}

std::string leaders_that_counted(const MeasuredTopic& topic) {
  std::string text = to_text(topic.metadata->id);
  for (const PartitionDescription& one : topic.partitions) {
    const auto& placed = topic.metadata->partitions.at(static_cast<std::size_t>(one.id.partition));
    text += one.status.ok() ? fmt::format(" {}/{}", placed.leader, placed.leader_epoch) : " -";
  }
  return text;
}

void add_to_topic_report(TopicReport& topic, const PartitionDescription& one,
                         PartitionReport& partition) {
  const bool is_online = one.status.ok();
  const auto known = [&](auto value) { return is_online ? static_cast<std::int64_t>(value) : -1; };
  if (is_online) {
    partition.damage = one.status.message;
  } else {
    partition.status = one.status;
    ++topic.offline;
  }
  if (!partition.damage.empty()) ++topic.damaged;
  partition.start_offset = known(one.log_start_offset);
  partition.end_offset = known(one.high_watermark);
  partition.held_back = known(one.held_back());
  partition.size_bytes = known(one.size_bytes);
  partition.archived_bytes = known(one.archived_bytes);
  topic.offsets.add(known(one.high_watermark - one.log_start_offset));
  topic.held_back.add(partition.held_back);
  topic.size_bytes.add(partition.size_bytes);
  topic.archived_bytes.add(partition.archived_bytes);
  topic.records_in.add(known(one.records_in));
  topic.bytes_in.add(known(one.bytes_in));
  topic.bytes_out.add(known(one.bytes_out));
}

}  // namespace

std::vector<TopicPtr> visible_topics(const Catalog& catalog, const Viewer& viewer) {
  std::vector<TopicPtr> topics = catalog.topics();
  std::erase_if(topics, [&](const TopicPtr& topic) { return !viewer(Sight::topic, topic->name); });
  return topics;
}

void measure_partitions(Service& service, const std::vector<TopicPartition>& partitions,
                        Reach reach, Done<std::vector<PartitionDescription>> done) {
  std::vector<PartitionDescription> all;
  std::vector<std::size_t> places;
  DescribePartitions request;
  for (const TopicPartition& id : partitions) {
    if (is_within_reach(service.catalog(), id, reach)) {
      places.push_back(all.size());
      request.partitions.push_back(id);
    }
    all.push_back({id, {Errc::leader_not_available}});
  }
  if (places.empty()) return done(std::move(all));
  auto merge = [all = std::move(all), places = std::move(places),
                done = std::move(done)](std::vector<PartitionDescription> described) mutable {
    for (std::size_t i = 0; i < places.size(); ++i) all[places[i]] = std::move(described.at(i));
    done(std::move(all));
  };
  service.send(std::move(request), std::move(merge));
}

void measure_topics(Service& service, std::vector<TopicPtr> topics, Reach reach,
                    Done<std::vector<MeasuredTopic>> done) {
  std::vector<TopicPartition> ids;
  for (const TopicPtr& topic : topics)
    std::ranges::move(partitions_of(*topic), std::back_inserter(ids));
  auto divide = [&service, topics = std::move(topics),
                 done = std::move(done)](std::vector<PartitionDescription> described) {
    const std::vector<Reassignment> moves = service.catalog().reassignments();
    const auto topic_of = [](const Reassignment& move) -> const std::string& {
      return move.partition.topic;
    };
    std::vector<MeasuredTopic> all;
    auto next = std::make_move_iterator(described.begin());
    for (const TopicPtr& topic : topics) {
      MeasuredTopic& one = all.emplace_back(MeasuredTopic{latest_metadata(service, topic)});
      one.partitions.assign(next, next + std::ssize(topic->partitions));
      next += std::ssize(topic->partitions);
      one.moves.assign(std::ranges::lower_bound(moves, topic->name, {}, topic_of),
                       std::ranges::upper_bound(moves, topic->name, {}, topic_of));
      one.kept_leaders = have_same_leaders(*topic, *one.metadata);
    }
    done(std::move(all));
  };
  measure_partitions(service, ids, reach, std::move(divide));
}

TopicReport report_topic(const Service& service, const MeasuredTopic& topic, const Viewer& viewer) {
  const TopicMetadata& metadata = *topic.metadata;
  TopicReplication replication = describe_replication(service, metadata);
  TopicReport report{metadata.name, metadata.id, replication.replicas, replication.write_quorum,
                     replication.read_quorum};
  auto move = topic.moves.begin();
  for (const PartitionDescription& one : topic.partitions) {
    const auto index = static_cast<std::size_t>(one.id.partition);
    PartitionReport partition{one.id.partition, {}, std::move(replication.partitions.at(index))};
    if (move != topic.moves.end() && move->partition == one.id) partition.move = *move++;
    if (partition.move) ++report.moving;
    if (metadata.partitions[index].under_replicated) ++report.under_replicated;
    add_to_topic_report(report, one, partition);
    report.partitions.push_back(std::move(partition));
  }
  if (topic.kept_leaders) report.counted_by = leaders_that_counted(topic);
  const auto settings = resolve_settings(metadata.config, service.options(), report.replicas,
                                         service.catalog().topic_overrides());
  report.is_compacted = settings && settings->compaction;
  if (settings && settings->deletes && viewer(Sight::topic_settings, metadata.name))
    report.retention = settings->retention;
  return report;
}

std::optional<std::vector<ConfigEntry>> report_settings(const Catalog& catalog,
                                                        const TopicMetadata& topic,
                                                        const Viewer& viewer) {
  if (!viewer(Sight::topic_settings, topic.name)) return std::nullopt;
  return catalog.describe_config(topic);
}

}  // namespace varve::inline v0::stream
