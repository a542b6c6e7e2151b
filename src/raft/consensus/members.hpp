// Members as libraft has them: its configurations, and the bytes that they are in its entries.
#pragma once

#include <algorithm>
#include <cstring>
#include <optional>
#include <vector>

#include "raft/consensus/engine.hpp"
#include "raft/protocol/messages.hpp"

namespace varve::inline v0::raft {

inline Members members_of(const struct raft_configuration& configuration) {
  Members members;
  for (unsigned i = 0; i < configuration.n; ++i) {
    const struct raft_server& server = configuration.servers[i];
    members.push_back({server.id, server.address, static_cast<MemberRole>(server.role)});
  }
  return members;
}

// Makes an empty configuration one of these members. False: no memory, or they make no sense.
inline bool fill(struct raft_configuration& configuration, const Members& members) noexcept {
  return std::all_of(members.begin(), members.end(), [&](const Member& member) {
    return raft_configuration_add(&configuration, member.id, member.address.c_str(),
                                  static_cast<int>(member.role)) == 0;
  });
}

// What libraft makes of a configuration: u8 version (1), u64 count, then u64 id, the address with a
// zero after it, and u8 role of each; zeros up to a multiple of 8.
struct EncodedMembers {
  Members members{};
  std::size_t bytes = 0;  // without what pads them
};
inline std::optional<EncodedMembers> decode_members(Bytes in) {
  const std::size_t size = in.size();
  const auto take = [&](void* to, std::size_t bytes) {
    if (in.size() < bytes) return false;
    std::memcpy(to, in.data(), bytes);
    in = in.subspan(bytes);
    return true;
  };
  std::uint8_t version = 0;
  std::uint64_t count = 0;
  if (!take(&version, 1) || version != 1 || !take(&count, 8) || count > in.size())
    return std::nullopt;
  EncodedMembers found;
  for (; count > 0; --count) {
    Member member;
    if (!take(&member.id, 8)) return std::nullopt;
    const auto end = std::find(in.begin(), in.end(), std::byte{0});
    if (end == in.end()) return std::nullopt;
    member.address = text({in.begin(), end});
    in = in.subspan(member.address.size() + 1);
    if (!take(&member.role, 1)) return std::nullopt;
    found.members.push_back(std::move(member));
  }
  found.bytes = size - in.size();
  return found;
}

// The same the other way; empty: there is no memory, or they make no sense.
inline std::vector<std::byte> encode_members(const Members& members) {
  struct raft_configuration configuration;
  raft_configuration_init(&configuration);
  struct raft_buffer made {};
  const bool good = fill(configuration, members) && configuration.n > 0 &&
                    raft_configuration_encode(&configuration, &made) == 0;
  raft_configuration_close(&configuration);
  if (!good) return {};
  const auto* const begin = static_cast<const std::byte*>(made.base);
  std::vector<std::byte> bytes(made.len);
  // libraft leaves what pads them as it was.
  if (const auto used = decode_members({begin, made.len}))
    std::copy(begin, begin + used->bytes, bytes.begin());
  raft_free(made.base);
  return bytes;
}

// An entry of the log that has no records is the engine's own: u64 type, then what it has of it.
constexpr std::size_t own_head_bytes = 8;

// The members in such an entry; nullopt if it has none.
inline std::optional<Members> decode_change(Bytes body) {
  if (body.size() < own_head_bytes || body[0] != std::byte{RAFT_CHANGE}) return std::nullopt;
  auto decoded = decode_members(body.subspan(own_head_bytes));
  if (!decoded) return std::nullopt;
  return std::move(decoded->members);
}

}  // namespace varve::inline v0::raft
