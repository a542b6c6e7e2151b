// The stored form of records: a version byte, then the fields as Encoder writes them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "cluster/metadata/encoding.hpp"
#include "cluster/metadata/records.hpp"

namespace varve::inline v0::cluster::encoding {

using TextMap = std::map<std::string, std::string, std::less<>>;

inline void fields(Encoder& out, TextMap& map) {
  out(static_cast<std::uint32_t>(map.size()));
  for (const auto& [key, value] : map) out(key, value);
}
inline void fields(Decoder& in, TextMap& map) {
  std::uint32_t left = 0;
  for (in(left); left > 0 && in.ok(); --left) {
    std::string key;
    in(key);
    in(map[key]);
  }
}

inline void fields(Encoder& out, raft::Relocation& relocation) { out(relocation.pairs()); }
inline void fields(Decoder& in, raft::Relocation& relocation) {
  TextMap pairs;
  in(pairs);
  const auto decoded = raft::Relocation::of(pairs);
  if (!decoded || decoded->pairs() != pairs) return in.fail();
  relocation = *decoded;
}

// One byte, for an enumeration whose last value is `last`.
template <class Enum>
void small_enum(Encoder& out, Enum value, Enum /*last*/) {
  out(static_cast<std::uint8_t>(value));
}
template <class Enum>
void small_enum(Decoder& in, Enum& value, Enum last) {
  std::uint8_t number = 0;
  in(number);
  if (number > static_cast<std::uint8_t>(last)) return in.fail();
  value = static_cast<Enum>(number);
}

// A change to any of these lists needs a new record version.
void fields(auto& io, GroupId& v) { io(v.topic, v.partition); }
void fields(auto& io, ClusterRecord& v) { io(v.next_node); }
void fields(auto& io, LevelRecord& v) { io(v.level); }
void fields(auto& io, NodeRecord& v) {
  io(v.id, v.address, v.directory, v.rack);
  small_enum(io, v.state, NodeState::decommissioned);
}
void fields(auto& io, TopicRecord& v) { io(v.name, v.id, v.partitions, v.config); }
void fields(auto& io, Founder& v) { io(v.member, v.address, v.directory, v.votes); }
void fields(auto& io, Assignment& v) {
  io(v.replicas, v.factor, v.voters, v.write_quorum, v.version, v.moving, v.leaving, v.previous,
     v.previous_factor, v.founders, v.generation, v.survivor, v.restarts_empty, v.start_offset);
}
void fields(auto& io, Receipt& v) { io(v.command, v.result); }
void fields(auto& io, Identity& v) {
  io(v.directory, v.cluster, v.name, v.address, v.node, v.generation, v.founders, v.founding,
     v.importing, v.removed);
}
void fields(auto& io, LocalReplica& v) {
  io(v.group, v.topic, v.generation, v.metadata_generation, v.has_begun);
}
void fields(auto& io, RetiredReplica& v) {
  io(v.folder, v.replica, v.committed, v.end);
  small_enum(io, v.reason, RetireReason::unlisted);
}

}  // namespace varve::inline v0::cluster::encoding

namespace varve::inline v0::cluster {

inline constexpr std::uint8_t record_version = 1;

template <class... T>
std::string encode_record(const T&... parts) {
  encoding::Encoder out;
  out(record_version, parts...);
  return std::string(text(out.take()));
}

// Returns false if `value` has another version or other fields.
template <class... T>
bool decode_record(std::string_view value, T&... parts) {
  encoding::Decoder in(bytes(value));
  std::uint8_t version = 0;
  in(version);
  if (version != record_version) return false;
  in(parts...);
  return in.done();
}

// Version 2 of a record has more fields. It is written only where they are set.
inline constexpr char extended_record_version = 2;

template <class... T>
std::string encode_extended_record(const T&... parts) {
  std::string value = encode_record(parts...);
  value.front() = extended_record_version;
  return value;
}

template <class... T>
bool decode_extended_record(std::string_view value, T&... parts) {
  if (!value.starts_with(extended_record_version)) return false;
  encoding::Decoder in(bytes(value.substr(1)));
  in(parts...);
  return in.done();
}

inline std::string encode_identity(const Identity& v) {
  if (v.relocation.empty() && v.last_move.empty()) return encode_record(v);
  return encode_extended_record(v, v.relocation, v.last_move);
}
inline bool decode_identity(std::string_view value, Identity& v) {
  return decode_record(value, v) || decode_extended_record(value, v, v.relocation, v.last_move);
}

}  // namespace varve::inline v0::cluster
