// Requests about the offsets, sizes and producers of partitions.
#include <algorithm>
#include <map>

#include "kafka/handlers/brokers.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

using Descriptions = std::vector<stream::PartitionDescription>;

// Returns whether this is the request's first mention of the partition, and refuses it otherwise.
template <class Answer>
bool accept_once(Seen& seen, const std::string& topic, Answer& answer) {
  if (!seen.first(topic, answer.index)) answer.error = Code::invalid_request;
  return answer.error == Code::none;
}

void list_offset(Call& call, stream::ListOffset list, std::int32_t offsets_max,
                 wire::ListedOffset& answer) {
  const auto finish = [&answer, as_list = call.version() == 0 &&
                                          offsets_max > 0](const stream::OffsetResult& result) {
    answer.error = partition_error(offsets_topic_error(result.status.code));
    answer.timestamp = result.timestamp;
    answer.offset = result.offset;
    answer.leader_epoch = result.leader_epoch;
    if (as_list && result.offset >= 0) answer.offsets = {result.offset};
  };
  if (list.of.partition == 0 && is_offsets_topic(call, list.of.topic))
    return call.send(stream::SeekOffsetsTopic{list.timestamp}, finish);
  call.send(std::move(list), finish);
}

using Lags = std::map<stream::TopicPartition, std::int64_t>;

// The requested partitions that have a replica on this node, with its lag.
Lags replicas_in_log_dir(const Call& call, const wire::DescribeLogDirsRequest& request) {
  std::map<std::string_view, std::set<std::int32_t>> wanted;
  if (request.topics) {
    for (const auto& topic : *request.topics)
      wanted[topic.name].insert(topic.partitions.begin(), topic.partitions.end());
  }
  const std::int32_t self = Brokers(call).self();
  Lags lags;
  for (const stream::TopicPtr& topic : call.catalog().topics()) {
    const auto indexes = wanted.find(topic->name);
    if (request.topics && indexes == wanted.end()) continue;
    if (!call.allows(Operation::describe, ResourceType::topic, topic->name)) continue;
    std::int32_t index = 0;
    for (const stream::PartitionMetadata& partition : topic->partitions) {
      if (std::ranges::count(partition.replicas, self) > 0 &&
          (!request.topics || indexes->second.contains(index)))
        lags[{topic->name, index}] = 0;
      ++index;
    }
    for (const stream::ReplicaLag& lag : call.catalog().replica_lag(*topic)) {
      const auto found = lags.find({topic->name, lag.partition});
      if (lag.node == self && found != lags.end()) found->second = lag.records;
    }
  }
  return lags;
}

}  // namespace

void handle(Call& call, wire::ListOffsetsRequest& request, wire::ListOffsetsResponse& response) {
  Seen seen;
  const auto list = [&](const std::string& topic, const auto& partition, auto& answer) {
    if (!accept_once(seen, topic, answer)) return;
    if (partition.with_archived_bytes.value_or(false)) {
      call.send(stream::DescribePartitions{{{topic, partition.index}}, false},
                [&answer](const Descriptions& all) {
                  answer.archived_bytes = static_cast<std::int64_t>(all.front().archived_bytes);
                });
    }
    if (const auto& range = partition.range) {
      const stream::FindTimeRange find{{topic, partition.index},
                                       partition.timestamp,
                                       range->until,
                                       range->offset,
                                       to_isolation(request.isolation)};
      return call.send(find, [&answer](const stream::TimeRangePart& part) {
        answer.error = partition_error(part.status.code);
        answer.offset = part.begin;
        answer.part = wire::TimeRangeAnswer{part.end, part.is_last};
      });
    }
    list_offset(call,
                {.of = {topic, partition.index},
                 .timestamp = partition.timestamp,
                 .isolation = to_isolation(request.isolation),
                 .leader_epoch = partition.leader_epoch},
                partition.offsets_max, answer);
  };
  for_each_partition(request.topics, response.topics, topic_check(call, Operation::describe), list);
}

void handle(Call& call, wire::OffsetForLeaderEpochRequest& request,
            wire::OffsetForLeaderEpochResponse& response) {
  const auto find = [&](const std::string& topic, const auto& partition, auto& answer) {
    call.send(
        stream::EndOfEpoch{
            {topic, partition.index}, partition.leader_epoch, partition.current_epoch},
        [&answer](const auto& result) {
          answer.error = partition_error(result.status.code);
          answer.leader_epoch = result.leader_epoch;
          answer.end_offset = result.offset;
        });
  };
  for_each_partition(request.topics, response.topics, topic_check(call, Operation::describe), find);
}

void handle(Call& call, wire::DeleteRecordsRequest& request,
            wire::DeleteRecordsResponse& response) {
  const auto trim = [&](const std::string& topic, const auto& partition, auto& answer) {
    audit_of(call).delete_records({{topic, partition.index}, partition.offset},
                                  call.then<stream::OffsetResult>([&answer](const auto& result) {
                                    answer.error = partition_error(result.status.code);
                                    answer.start_offset = result.offset;
                                  }));
  };
  for_each_partition(request.topics, response.topics, topic_check(call, Operation::remove), trim);
}

void handle(Call& call, wire::DescribeLogDirsRequest& request,
            wire::DescribeLogDirsResponse& response) {
  response.error = call.authorize_cluster(Operation::describe);
  if (response.error != Code::none) return;
  auto& directory = response.directories.emplace_back();
  directory.path = call.service().location();
  call.service().disk_space(call.then<stream::DiskSpace>([&directory](stream::DiskSpace space) {
    directory.total_bytes = space.total_bytes;
    directory.usable_bytes = space.usable_bytes;
  }));
  const Lags lags = replicas_in_log_dir(call, request);
  std::vector<stream::TopicPartition> ids;
  ids.reserve(lags.size());
  for (const auto& entry : lags) ids.push_back(entry.first);
  call.send(stream::DescribePartitions{std::move(ids), false}, [&directory, lags](
                                                                   const Descriptions& partitions) {
    for (const stream::PartitionDescription& partition : partitions) {
      const Code code = partition.status.code;
      if (code != Code::none && code != Code::not_leader_or_follower) continue;
      partitions_of(directory.topics, partition.id.topic)
          .push_back({partition.id.partition, static_cast<std::int64_t>(partition.size_bytes),
                      lags.at(partition.id)});
    }
  });
}

// A node has one directory, so nothing moves. Plans of kafka-reassign-partitions may name it.
void handle(Call& call, wire::AlterReplicaLogDirsRequest& request,
            wire::AlterReplicaLogDirsResponse& response) {
  const Code denied = call.authorize_cluster(Operation::alter);
  const std::int32_t self = Brokers(call).self();
  const auto check = [&](const std::string& name, std::int32_t partition,
                         wire::PartitionError& answer) {
    const stream::TopicPtr topic = call.catalog().topic(name);
    const auto index = static_cast<std::size_t>(partition);
    if (!topic || index >= topic->partitions.size()) {
      answer.error = Code::unknown_topic_or_partition;
    } else if (std::ranges::count(topic->partitions[index].replicas, self) == 0) {
      answer.error = wire::code::replica_not_available;
    }
  };
  const std::string own = call.service().location();
  for (auto& directory : request.directories) {
    const Code refused =
        first_error(denied, directory.path == own ? Code::none : wire::code::log_dir_not_found);
    std::vector<wire::Topic<wire::PartitionError>> answers;
    for_each_partition(
        directory.topics, answers, [refused](const auto&) { return refused; }, check);
    response.topics.insert(response.topics.end(), answers.begin(), answers.end());
  }
}

void handle(Call& call, wire::DescribeProducersRequest& request,
            wire::DescribeProducersResponse& response) {
  Seen seen;
  std::vector<stream::TopicPartition> partitions;
  std::vector<wire::PartitionProducers*> answers;
  for_each_partition(request.topics, response.topics, topic_check(call, Operation::read),
                     [&](const std::string& topic, std::int32_t index, auto& answer) {
                       if (!accept_once(seen, topic, answer)) return;
                       partitions.push_back({topic, index});
                       answers.push_back(&answer);
                     });
  call.send(
      stream::DescribePartitions{std::move(partitions), true}, [answers](Descriptions described) {
        for (std::size_t i = 0; i < answers.size(); ++i) {
          if (!described.at(i).is_follower) set_status(*answers[i], std::move(described[i].status));
          for (const stream::ProducerDescription& one : described[i].producers)
            answers[i]->producers.push_back({one.producer.id, one.producer.epoch, one.last_sequence,
                                             one.last_timestamp, one.coordinator_epoch,
                                             one.transaction_first_offset});
        }
      });
}

}  // namespace varve::inline v0::kafka
