// The bytes of a journal's ring. See docs/internals/format.md.
//
// The ring is two files. Rounds are appended to one of them until a write-back switches to the other
// and overwrites that from its start. A round is one write and one sync, and owns whole blocks.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/replay/journal_format.hpp"

namespace varve::inline v0::detail {

inline constexpr std::uint32_t ring_version = 2;                  // version 1 is a log
inline constexpr std::uint64_t round_magic = 0x444E524556524156;  // "VARVERND"
inline constexpr std::size_t ring_block_bytes = 4096;
inline constexpr std::size_t ring_manifest_bytes = 128;
inline constexpr std::size_t ring_proof_bytes = 16;
inline constexpr std::size_t round_header_bytes = 64;
inline constexpr std::size_t round_body_bytes_max = 16u << 20;
inline constexpr std::size_t ring_record_header_bytes = 16 + sizeof(JournalKey);

// Earlier releases read it as a log's manifest of an unknown version, and so refuse the directory.
inline std::array<std::byte, ring_manifest_bytes> encode_ring_manifest(std::uint64_t ring_id) {
  std::array<std::byte, ring_manifest_bytes> file{};
  store_le(file.data(), manifest_magic);
  store_le(file.data() + 8, manifest_ring_version);
  store_le(file.data() + 12, static_cast<std::uint32_t>(file.size()));
  store_le(file.data() + 16, ring_id);
  store_le(file.data() + 24, ring_version);
  store_le(file.data() + 120, checksum(Bytes(file).first(120)));
  return file;
}

// Returns the ring's id, or nullopt if `file` is anything but the intact manifest of a ring.
inline Result<std::optional<std::uint64_t>> parse_ring_manifest(Bytes file) {
  const std::byte* const at = file.data();
  if (file.size() != ring_manifest_bytes || load_le<std::uint64_t>(at) != manifest_magic ||
      load_le<std::uint32_t>(at + 8) != manifest_ring_version ||
      load_le<std::uint64_t>(at + 120) != checksum(file.first(120)))
    return std::optional<std::uint64_t>();
  if (const auto version = load_le<std::uint32_t>(at + 24); version != ring_version)
    return Error(Errc::unsupported_format, "MANIFEST: journal version " + std::to_string(version) +
                                               ", this varve reads 1 and 2; upgrade varve");
  return std::optional(load_le<std::uint64_t>(at + 16));
}

// The second word of the file PROOF, whose first is the sequence number of the last synced round.
inline std::uint64_t proof_check(std::uint64_t ring_id, std::uint64_t sequence) noexcept {
  std::array<std::byte, 8> raw{};
  store_le(raw.data(), sequence);
  return checksum(raw, ring_id);
}

struct RoundHeader {
  std::uint64_t sequence = 0;  // from 1
  std::uint64_t start = 0;     // the oldest round that is not deleted
  std::uint64_t first_offset = 0;
  std::uint32_t count = 0;  // of its records
  std::uint32_t body_bytes = 0;
  std::uint64_t body_check = 0;

  std::uint64_t end_offset() const noexcept { return first_offset + count; }
  std::uint64_t span() const noexcept {
    return round_up(round_header_bytes + body_bytes, ring_block_bytes);
  }
  bool operator==(const RoundHeader&) const = default;
};

inline void store_round_header(std::byte* at, const RoundHeader& header, std::uint64_t ring_id,
                               std::uint64_t position) noexcept {
  store_le(at, round_magic);
  store_le(at + 8, header.sequence);
  store_le(at + 16, header.start);
  store_le(at + 24, header.first_offset);
  store_le(at + 32, header.count);
  store_le(at + 36, header.body_bytes);
  store_le(at + 40, header.body_check);
  store_le(at + 48, std::uint64_t{0});
  store_le(at + 56, checksum({at, 56}, ring_id + position));
}

inline std::optional<RoundHeader> parse_round_header(Bytes block, std::uint64_t ring_id,
                                                     std::uint64_t position) noexcept {
  const std::byte* const at = block.data();
  if (block.size() < round_header_bytes || load_le<std::uint64_t>(at) != round_magic ||
      load_le<std::uint64_t>(at + 56) != checksum(block.first(56), ring_id + position))
    return std::nullopt;
  const RoundHeader header{load_le<std::uint64_t>(at + 8),  load_le<std::uint64_t>(at + 16),
                           load_le<std::uint64_t>(at + 24), load_le<std::uint32_t>(at + 32),
                           load_le<std::uint32_t>(at + 36), load_le<std::uint64_t>(at + 40)};
  const bool is_possible =
      header.start != 0 && header.start <= header.sequence && header.sequence <= offset_max.value &&
      header.first_offset <= offset_max.value && header.body_bytes <= round_body_bytes_max;
  return is_possible ? std::optional(header) : std::nullopt;
}

// A record as it is stored in a round. It has a checksum of its own, so that it can be read alone.
class RingRecord {
 public:
  static constexpr std::size_t span_of(std::size_t value_bytes) noexcept {
    return static_cast<std::size_t>(round_up(ring_record_header_bytes + value_bytes, 8));
  }

  // Stores all but the checksum.
  static void store(std::byte* at, const JournalRecord& record) noexcept {
    store_le(at + span_of(record.data.size()) - 8, std::uint64_t{0});
    store_le(at + 8, std::uint64_t{record.data.size()});
    std::ranges::copy(journal_key(record), at + 16);
    std::copy_n(record.data.data(), record.data.size(), at + ring_record_header_bytes);
  }

  // The record at the start of `bytes`, unverified. Nullopt if it does not fit in them.
  static std::optional<RingRecord> first_of(Bytes bytes) noexcept {
    if (bytes.size() < ring_record_header_bytes) return std::nullopt;
    const auto value_bytes = load_le<std::uint64_t>(bytes.data() + 8);
    if (value_bytes > bytes.size() || span_of(static_cast<std::size_t>(value_bytes)) > bytes.size())
      return std::nullopt;
    return RingRecord(
        bytes.first(ring_record_header_bytes + static_cast<std::size_t>(value_bytes)));
  }

  Bytes key() const noexcept { return bytes_.subspan(16, sizeof(JournalKey)); }
  Bytes value() const noexcept { return bytes_.subspan(ring_record_header_bytes); }
  std::size_t span() const noexcept { return span_of(value().size()); }
  std::uint64_t stored_check() const noexcept { return load_le<std::uint64_t>(bytes_.data()); }
  std::uint64_t computed_check() const noexcept { return checksum(bytes_.subspan(8)); }

  // Extends the checksum of a round's body by this record.
  std::uint64_t chained(std::uint64_t body_check) const noexcept {
    return checksum(bytes_.first(8), body_check);
  }

 private:
  explicit RingRecord(Bytes bytes) noexcept : bytes_(bytes) {}

  Bytes bytes_;
};

inline bool is_whole_body(const RoundHeader& header, Bytes body) noexcept {
  std::uint64_t check = 0;
  std::uint32_t count = 0;
  if (body.size() != header.body_bytes) return false;
  for (; !body.empty(); ++count) {
    const auto record = RingRecord::first_of(body);
    if (!record || record->stored_check() != record->computed_check()) return false;
    check = record->chained(check);
    body = body.subspan(record->span());
  }
  return count == header.count && check == header.body_check;
}

// A round, and where it is.
struct PlacedRound {
  RoundHeader header{};
  std::uint32_t file = 0;
  std::uint64_t position = 0;

  std::uint64_t end() const noexcept { return position + header.span(); }
};

// Calls visit(JournalRecord, RecordPlace) for each record of a whole body.
template <class Visit>
Result<void> visit_round(const PlacedRound& round, Bytes body, const Visit& visit) {
  RecordPlace place{.offset = round.header.first_offset,
                    .position = round.position + round_header_bytes,
                    .file = round.file};
  while (const auto stored = RingRecord::first_of(body)) {
    VARVE_TRY_ASSIGN(const JournalRecord record,
                     parse_journal_record(stored->key(), stored->value(), place.offset));
    place.check = stored->stored_check();
    place.span = static_cast<std::uint32_t>(stored->span());
    visit(record, place);
    ++place.offset;
    place.position += place.span;
    body = body.subspan(place.span);
  }
  return {};
}

}  // namespace varve::inline v0::detail
