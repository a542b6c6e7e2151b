#include "stream/group/packed_offsets.hpp"

#include <cstdint>
#include <utility>

#include "stream/format/wire.hpp"
#include "varve/detail/base/varint.hpp"

namespace varve::inline v0::stream {
namespace {

// The flags of one offset.
constexpr std::uint64_t packed_topic = 1;
constexpr std::uint64_t packed_metadata = 2;
constexpr std::uint64_t packed_expiry = 4;
constexpr std::uint64_t packed_beyond_end = 8;
constexpr std::uint64_t packed_flags_end = 16;

class OffsetPacker {
 public:
  void number(std::uint64_t value) {
    std::byte encoded[detail::varint_bytes_max];
    out_.raw(text(Bytes(encoded, detail::put_varint(encoded, value))));
  }
  void signed_number(std::int64_t value) { number(detail::zigzag(value)); }
  void string(std::string_view value) {
    number(value.size());
    out_.raw(value);
  }
  void uuid(const Uuid& id) { out_.uuid(id); }
  std::string take() { return out_.take(); }

 private:
  WireWriter out_ = WireWriter::versioned();
};

// Modulo 2^64, so that any two times have a difference.
std::int64_t wrapping_difference(std::int64_t a, std::int64_t b) {
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(a) - static_cast<std::uint64_t>(b));
}

}  // namespace

std::string pack_offsets(const std::map<TopicPartition, StoredOffset>& offsets) {
  OffsetPacker out;
  const std::pair<const TopicPartition, StoredOffset>* last = nullptr;
  for (const auto& one : offsets) {
    const auto& [partition, stored] = one;
    const bool has_topic = last == nullptr || last->first.topic != partition.topic ||
                           last->second.topic_id != stored.topic_id;
    out.number((has_topic ? packed_topic : 0) | (stored.metadata.empty() ? 0 : packed_metadata) |
               (stored.expire_time_ms < 0 ? 0 : packed_expiry) |
               (stored.beyond_end ? packed_beyond_end : 0));
    if (has_topic) {
      out.string(partition.topic);
      out.uuid(stored.topic_id);
    }
    out.number(static_cast<std::uint32_t>(partition.partition));
    out.signed_number(stored.offset);
    out.signed_number(stored.leader_epoch);
    out.signed_number(wrapping_difference(last != nullptr ? last->second.commit_time_ms : 0,
                                          stored.commit_time_ms));
    if (!stored.metadata.empty()) out.string(stored.metadata);
    if (stored.expire_time_ms >= 0) out.signed_number(stored.expire_time_ms);
    last = &one;
  }
  return out.take();
}

bool visit_packed_offsets(std::string_view packed, const OffsetVisitor& visit) {
  if (!WireReader::versioned(packed).ok()) return false;
  detail::FieldCursor in(bytes(packed).subspan(1));
  const auto signed_number = [&in] { return detail::unzigzag(in.number()); };
  const auto string = [&in] { return text(in.take(in.number())); };
  TopicPartition partition;
  StoredOffset stored;
  while (!in.rest().empty()) {
    const std::uint64_t flags = in.number();
    if ((flags & packed_topic) != 0) {
      partition.topic = string();
      stored.topic_id = WireReader(text(in.take(sizeof(Uuid)))).uuid();
    }
    const std::uint64_t index = in.number();
    stored.offset = signed_number();
    const std::int64_t epoch = signed_number();
    stored.commit_time_ms = wrapping_difference(stored.commit_time_ms, signed_number());
    stored.metadata = (flags & packed_metadata) != 0 ? string() : std::string_view();
    stored.expire_time_ms = (flags & packed_expiry) != 0 ? signed_number() : -1;
    stored.beyond_end = (flags & packed_beyond_end) != 0;
    if (!in.good() || flags >= packed_flags_end || partition.topic.empty() ||
        !std::in_range<std::int32_t>(index) || !std::in_range<std::int32_t>(epoch))
      return false;
    partition.partition = static_cast<std::int32_t>(index);
    stored.leader_epoch = static_cast<std::int32_t>(epoch);
    if (!visit(partition, stored)) break;
  }
  return true;
}

}  // namespace varve::inline v0::stream
