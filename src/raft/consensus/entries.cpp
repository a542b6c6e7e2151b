#include "raft/consensus/entries.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <new>

#include "raft/consensus/members.hpp"

namespace varve::inline v0::raft {
namespace {

// A command's bytes: u32 records, u32 flags, u64 checksum of the body, the body.
constexpr std::size_t command_head_bytes = 16;
constexpr std::size_t command_check_position = 8;
constexpr std::size_t command_flags_position = 4;
constexpr std::byte command_flag_caching{1};

// A note's bytes: u32 zero, u32 version, u64 zero, the content.
constexpr std::array<std::byte, command_head_bytes> note_head{{{}, {}, {}, {}, std::byte{1}}};

// A ReaderTable follows the same head, with 2 as the version.
constexpr std::array<std::byte, command_head_bytes> readers_head{{{}, {}, {}, {}, std::byte{2}}};

bool is_note(Bytes command) noexcept {
  return command.size() > note_head.size() &&
         std::ranges::equal(command.first(note_head.size()), note_head);
}

}  // namespace

EntryBuffer::EntryBuffer(std::size_t head_bytes, Bytes body) : size_(head_bytes + body.size()) {
  memory_.reset(allocate_entry(std::max<std::size_t>(size_, 1)));
  if (!memory_) throw std::bad_alloc();
  auto* const at = static_cast<std::byte*>(memory_.get());
  std::memset(at, 0, head_bytes);
  if (!body.empty()) std::memcpy(at + head_bytes, body.data(), body.size());
}

EntryBuffer::EntryBuffer(const ReplicaEntry& stored)
    : EntryBuffer(stored.records == 0 ? 0 : command_head_bytes,
                  stored.records == 0 ? stored.body.subspan(own_head_bytes) : stored.body) {
  if (stored.records == 0) return;
  auto* const at = static_cast<std::byte*>(memory_.get());
  std::memcpy(at, &stored.records, sizeof stored.records);
  std::memcpy(at + command_check_position, &stored.check, sizeof stored.check);
}

EntryBuffer EntryBuffer::note(Bytes content) {
  EntryBuffer buffer(note_head.size(), content);
  std::memcpy(buffer.memory_.get(), note_head.data(), note_head.size());
  return buffer;
}

EntryBuffer EntryBuffer::of_readers(const ReaderTable& table) {
  EntryBuffer buffer(readers_head.size(), encode(table));
  std::memcpy(buffer.memory_.get(), readers_head.data(), readers_head.size());
  return buffer;
}

void EntryBuffer::allow_caching() noexcept {
  static_cast<std::byte*>(memory_.get())[command_flags_position] = command_flag_caching;
}

bool allows_caching(const WireEntry& entry) noexcept {
  return records_of(entry) > 0 && entry.data[command_flags_position] == command_flag_caching;
}

std::optional<Bytes> note_in(const ReplicaEntry& stored) noexcept {
  if (stored.records != 0 || stored.body.size() < own_head_bytes ||
      stored.body[0] != std::byte{entry_command} || !is_note(stored.body.subspan(own_head_bytes)))
    return std::nullopt;
  return stored.body.subspan(own_head_bytes + note_head.size());
}

std::optional<ReaderTable> readers_in(const WireEntry& entry) {
  if (entry.type != entry_command || entry.data.size() <= readers_head.size() ||
      !std::ranges::equal(entry.data.first(readers_head.size()), readers_head) ||
      entry.data.size() > readers_head.size() + ReaderTable::bytes_max)
    return std::nullopt;
  return decode_whole<ReaderTable>(entry.data.subspan(readers_head.size()));
}

std::optional<ReaderTable> readers_in(const ReplicaEntry& stored) {
  if (stored.records != 0 || stored.body.size() < own_head_bytes) return std::nullopt;
  return readers_in(WireEntry{stored.epoch.value, std::to_integer<std::uint8_t>(stored.body[0]),
                              stored.body.subspan(own_head_bytes)});
}

ReplicaEntry batch_of(const WireEntry& command) noexcept {
  ReplicaEntry batch{
      {static_cast<std::uint32_t>(command.term)}, 0, 0, command.data.subspan(command_head_bytes)};
  std::memcpy(&batch.records, command.data.data(), sizeof batch.records);
  std::memcpy(&batch.check, command.data.data() + command_check_position, sizeof batch.check);
  return batch;
}

std::uint32_t records_of(const WireEntry& entry) noexcept {
  const bool is_batch = entry.type == entry_command && entry.data.size() >= command_head_bytes;
  return is_batch ? batch_of(entry).records : 0;
}

std::vector<std::byte> own_body(const WireEntry& entry) {
  std::vector<std::byte> body(own_head_bytes + entry.data.size());
  body[0] = std::byte{entry.type};
  std::copy(entry.data.begin(), entry.data.end(), body.begin() + own_head_bytes);
  return body;
}

bool is_valid(const WireEntry& entry) {
  if (entry.type == entry_command) {
    if (entry.data.size() <= command_head_bytes) return false;
    const ReplicaEntry batch = batch_of(entry);
    return batch.records > 0 ? batch.is_whole() : is_note(entry.data) || readers_in(entry);
  }
  return entry.type == entry_barrier ||
         (entry.type == entry_change && decode_members(entry.data).has_value());
}

bool is_valid(const FetchedEntry& entry) noexcept {
  return ReplicaEntry{{entry.epoch}, entry.records, entry.check, entry.body}.is_whole() &&
         (entry.records > 0 || entry.body.size() >= own_head_bytes);
}

}  // namespace varve::inline v0::raft
