#include "cluster_sim/promises.hpp"

#include "stream/format/wire.hpp"
#include "stream/group/packed_offsets.hpp"
#include "stream/share/share_format.hpp"

namespace varve::cluster_sim {
namespace {

std::string offset_key(const std::string& group, const stream::TopicPartition& of) {
  return stream::WireWriter().i8('o').string(group).string(of.topic).i32(of.partition).take();
}

stream::CommittedOffset decode_offset(std::string_view value) {
  stream::WireReader in(value);
  stream::CommittedOffset stored;
  in.i8();
  in.uuid();
  stored.offset = in.i64();
  stored.leader_epoch = in.i32();
  in.i64();
  stored.metadata = in.string();
  return stored;
}

bool is_deliverable(std::string_view share_state, std::int64_t offset) {
  constexpr std::int8_t delayed = 1;  // higher states are dead letters
  constexpr std::size_t delay_bytes = 12;
  stream::WireReader in(share_state);
  const std::int8_t version = in.i8();
  const bool has_states = version > 1;
  if (version > 2) in.i64();
  in.string();
  if (offset >= in.i64()) return true;
  for (std::size_t left = in.count(); left > 0; --left) {
    const std::int64_t begin = in.i64();
    const std::int64_t end = in.i64();
    in.i16();
    const std::int8_t state = has_states ? in.i8() : std::int8_t{0};
    if (state == delayed) in.raw(delay_bytes);
    if (begin <= offset && offset < end) return state <= delayed;
  }
  return !in.done();
}

}  // namespace

void unpack_offsets(std::map<std::string, std::string, std::less<>>& values,
                    const std::string& prefix) {
  for (auto packed = values.lower_bound(prefix + 'i');
       packed != values.end() && packed->first.starts_with(prefix + 'i'); ++packed) {
    const std::string group =
        stream::WireReader(std::string_view(packed->first).substr(prefix.size() + 1)).string();
    stream::visit_packed_offsets(packed->second, [&](const auto& partition, const auto& stored) {
      values.try_emplace(prefix + offset_key(group, partition), stored.encode());
      return true;
    });
  }
  const std::string deleted = stream::StoredOffset().encode();
  std::erase_if(values, [&](const auto& entry) { return entry.second == deleted; });
}

TablePromise offset_promise(const std::string& group, const stream::TopicPartition& of,
                            std::int64_t offset_min) {
  return {Table::groups, offset_key(group, of), [offset_min](std::string_view value) {
            return decode_offset(value).offset >= offset_min;
          }};
}

TablePromise metadata_promise(const std::string& group, const stream::TopicPartition& of,
                              const std::string& metadata) {
  return {Table::groups, offset_key(group, of),
          [metadata](std::string_view value) { return decode_offset(value).metadata == metadata; },
          metadata.empty()};
}

TablePromise producer_promise(std::string id, stream::ProducerId producer) {
  return {Table::transactions, std::move(id), [producer](std::string_view value) {
            auto in = stream::WireReader::versioned(value);
            return in.i64() == producer.id && in.i16() >= producer.epoch;
          }};
}

TablePromise transaction_promise(std::string id, std::set<stream::TransactionState> states) {
  return {Table::transactions, std::move(id), [states = std::move(states)](std::string_view value) {
            constexpr std::size_t producers_bytes = 20;
            auto in = stream::WireReader::versioned(value);
            in.raw(producers_bytes);
            return states.contains(static_cast<stream::TransactionState>(in.i8()));
          }};
}

TablePromise share_promise(const std::string& group, const stream::Uuid& topic,
                           std::int32_t partition, std::vector<std::int64_t> offsets) {
  const auto head_holds = [offsets](std::string_view value) {
    return std::ranges::none_of(offsets,
                                [value](std::int64_t one) { return is_deliverable(value, one); });
  };
  const auto pages = [](std::string_view head) -> std::optional<std::string> {
    const auto id = stream::ShareHead::pages_id_in(head);
    if (!id) return std::nullopt;
    return stream::SharePageKey::prefix(*id);
  };
  const auto page_holds = [offsets = std::move(offsets)](std::string_view key,
                                                         std::string_view value) {
    const auto runs =
        stream::decode_share_page(stream::SharePageKey::decode(key).value().base, value);
    return runs && std::ranges::none_of(*runs, [&](const stream::ShareRun& run) {
             return run.state() != stream::ShareState::dead &&
                    std::ranges::any_of(
                        offsets, [&](auto one) { return run.begin <= one && one < run.end; });
           });
  };
  return {.table = Table::groups,
          .key = stream::WireWriter().i8('s').string(group).uuid(topic).i32(partition).take(),
          .holds = head_holds,
          .parts = pages,
          .part_holds = page_holds};
}

}  // namespace varve::cluster_sim
