// Kafka's "consumer" protocol. Later versions only add fields at the end, which are ignored.
#include "stream/group/consumer_protocol.hpp"

#include <map>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {
namespace {

std::vector<std::string> read_subscribed_topics(WireReader& in) {
  std::vector<std::string> topics;
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left) topics.push_back(in.string16());
  return topics;
}

std::vector<TopicPartition> read_member_partitions(WireReader& in) {
  constexpr std::size_t name_bytes_max = 249;  // it is copied for each partition
  std::vector<TopicPartition> partitions;
  for (std::size_t topics = in.count(); topics > 0 && in.ok(); --topics) {
    const std::string topic = in.string16();
    if (topic.size() > name_bytes_max) in.fail();
    for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
      partitions.push_back({topic, in.i32()});
  }
  return partitions;
}

}  // namespace

std::optional<ClassicSubscription> ClassicSubscription::decode(std::string_view metadata) {
  WireReader in(metadata);
  const auto nullable = [&in](std::int32_t size) {
    return in.raw(static_cast<std::size_t>(std::max(size, 0)));
  };
  const std::int16_t version = in.i16();
  ClassicSubscription subscription{read_subscribed_topics(in), !nullable(in.i32()).empty()};
  // Some clients put their assignor's version before the fields of version 0.
  if (version >= 1 && !in.done()) subscription.owned = read_member_partitions(in);
  if (version >= 3 && !in.done()) {
    in.i32();  // the generation
    subscription.rack = nullable(in.i16());
  }
  if (!in.ok()) return std::nullopt;
  return subscription;
}

std::optional<ClassicAssignment> ClassicAssignment::decode(std::string_view encoded) {
  if (encoded.empty()) return ClassicAssignment();
  WireReader in(encoded);
  in.i16();
  ClassicAssignment assignment{read_member_partitions(in)};
  if (!in.ok()) return std::nullopt;
  assignment.has_user_data = in.i32() > 0;
  return assignment;
}

std::optional<std::vector<std::string>> decode_subscription(std::string_view metadata) {
  WireReader in(metadata);
  in.i16();
  std::vector<std::string> topics = read_subscribed_topics(in);
  if (!in.ok()) return std::nullopt;
  return topics;
}

std::optional<std::vector<TopicPartition>> decode_assignment(std::string_view encoded) {
  auto assignment = ClassicAssignment::decode(encoded);
  if (!assignment) return std::nullopt;
  return std::move(assignment->partitions);
}

std::string encode_subscription(const std::vector<std::string>& topics) {
  WireWriter out;
  out.i16(0).count(topics.size());
  for (const std::string& topic : topics) out.string16(topic);
  return out.count(0).take();  // empty user data
}

std::string encode_assignment(std::vector<TopicPartition> partitions) {
  std::map<std::string, std::vector<std::int32_t>> topics;
  for (TopicPartition& one : partitions) topics[std::move(one.topic)].push_back(one.partition);
  WireWriter out;
  out.i16(0).count(topics.size());
  for (const auto& [topic, numbers] : topics) {
    out.string16(topic).count(numbers.size());
    for (const std::int32_t number : numbers) out.i32(number);
  }
  return out.count(0).take();
}

std::set<std::string> topics_of_members(const std::vector<MemberDescription>& members) {
  std::set<std::string> topics;
  for (const MemberDescription& member : members) {
    if (const auto subscribed = decode_subscription(member.metadata))
      topics.insert(subscribed->begin(), subscribed->end());
    if (const auto assigned = decode_assignment(member.assignment))
      for (const TopicPartition& one : *assigned) topics.insert(one.topic);
  }
  return topics;
}

}  // namespace varve::inline v0::stream
