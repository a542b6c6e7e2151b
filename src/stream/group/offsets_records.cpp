#include "stream/group/offsets_records.hpp"

#include <algorithm>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {
namespace {

// Native clients can send longer strings than Kafka's.
std::string_view fit_string16(std::string_view value) { return value.substr(0, INT16_MAX); }

void put_string16_or_null(WireWriter& out, std::string_view value) {
  value.empty() ? out.i16(-1) : out.string16(fit_string16(value));
}

}  // namespace

std::string OffsetsRecord::offset_key(const std::string& group, const TopicPartition& partition) {
  WireWriter out;
  return out.i16(1).string16(group).string16(partition.topic).i32(partition.partition).take();
}

std::string OffsetsRecord::group_key(const std::string& group) {
  return WireWriter().i16(2).string16(group).take();
}

// Only version 1 has an expiry time, and it lacks the leader epoch.
OffsetsRecord OffsetsRecord::of_offset(const std::string& group, const TopicPartition& partition,
                                       const StoredOffset& stored) {
  const bool expires = stored.expire_time_ms >= 0;
  WireWriter out;
  out.i16(expires ? 1 : 3).i64(stored.offset);
  if (!expires) out.i32(stored.leader_epoch);
  out.string16(fit_string16(stored.metadata)).i64(stored.commit_time_ms);
  if (expires) out.i64(stored.expire_time_ms);
  return {offset_key(group, partition), out.take(), stored.commit_time_ms};
}

// Older monitors read nothing after version 1. Only static members need version 3.
OffsetsRecord OffsetsRecord::of_group(const std::string& group, const GroupDescription& state,
                                      std::int64_t changed_ms) {
  const bool has_instances = std::ranges::any_of(
      state.members, [](const MemberDescription& one) { return one.instance_id.has_value(); });
  WireWriter out;
  out.i16(has_instances ? 3 : 1).string16(fit_string16(state.protocol_type)).i32(state.generation);
  put_string16_or_null(out, state.protocol);
  put_string16_or_null(out, {});  // the leader
  if (has_instances) out.i64(changed_ms);
  out.count(state.members.size());
  for (const MemberDescription& member : state.members) {
    out.string16(fit_string16(member.member_id));
    if (has_instances) put_string16_or_null(out, member.instance_id.value_or(""));
    out.string16(fit_string16(member.client_id)).string16(fit_string16(member.client_host));
    out.i32(-1).i32(-1);  // the rebalance and session timeouts
    out.string(member.metadata).string(member.assignment);
  }
  return {group_key(group), out.take(), changed_ms};
}

}  // namespace varve::inline v0::stream
