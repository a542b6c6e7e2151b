// Finds the rounds of a ring, and tells a torn end from damage.
//
// A round is written only after the one before it was synced. So the header of round N proves all
// earlier rounds durable, and the file PROOF usually proves the last one.
//
// An unreadable block is damage only if it has a round that counts, or may have one.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/replay/ring_files.hpp"

namespace varve::inline v0::detail {

struct RingContents {
  LeaseTable leases{};  // after damage: whatever is readable
  std::vector<Damage> damage{};
  std::vector<Damage> torn{};
  std::optional<PlacedRound> torn_round{};

  // The rest describes the readable rounds that are not deleted.
  std::array<std::optional<PlacedRound>, 2> first_in{};  // by file
  std::array<std::uint64_t, 2> end_in{};
  OffsetRange offsets{};
  std::uint64_t rounds = 0;
  PlacedRound last{};
  bool is_last_proven = false;
};

// Implements scan_ring().
class RingScanner {
 public:
  RingScanner(StorageBackend& storage, const RingFiles& ring) : storage_(storage), ring_(ring) {}

  Result<RingContents> run() {
    VARVE_TRY_ASSIGN(proof_, read_ring_proof(storage_, ring_.id()));
    has_writer_ = proof_ != 0 && storage_.has_running_writer();
    VARVE_TRY(find_headers());
    VARVE_TRY_ASSIGN(const std::uint64_t proof_now, read_ring_proof(storage_, ring_.id()));
    if (proof_ != 0 && (has_writer_ || proof_now != proof_)) drop_after_gap();
    VARVE_TRY_ASSIGN(const auto last, newest_whole());
    const std::uint64_t newest = rounds_.empty() ? 0 : rounds_.back().header.sequence;
    const std::uint64_t durable =
        std::max({proof_, newest == 0 ? 0 : newest - 1, std::uint64_t{1}});
    if (last) VARVE_TRY(read_rounds(*last));
    const std::uint64_t end = found_.last.header.sequence;
    found_.is_last_proven = durable >= end;
    if (durable > end) note_lost(end + 1, durable, found_.offsets.end);
    if (found_.damage.empty() && !has_writer_) check_successors();
    if (found_.damage.empty()) {
      keep_complete_leases(found_.leases, found_.offsets.begin);
      if (newest > end && !has_writer_) note_torn(rounds_.back());
    }
    return std::move(found_);
  }

 private:
  using Place = std::pair<std::uint32_t, std::uint64_t>;  // a file, and a position in it

  // Reads ahead, and returns less than `size` only at the end of the file. What is unreadable is noted,
  // and returned as zeros.
  Result<Bytes> read(std::uint32_t file, std::uint64_t position, std::size_t size) {
    constexpr std::size_t ahead_bytes = 256u << 10;
    if (file != window_file_ || position < window_position_ ||
        position + size > window_position_ + window_.size()) {
      window_ = {};
      VARVE_TRY_ASSIGN(const std::uint64_t file_bytes, ring_.file(file).size());
      const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(
          std::max(size, ahead_bytes), file_bytes - std::min(file_bytes, position)));
      if (buffer_.size() < wanted) buffer_.resize(wanted);
      VARVE_TRY_ASSIGN(const std::size_t got,
                       read_at_least({file, position}, std::span(buffer_).first(wanted), size));
      window_ = Bytes(buffer_).first(got);
      window_file_ = file;
      window_position_ = position;
    }
    const Bytes rest = window_.subspan(static_cast<std::size_t>(position - window_position_));
    return rest.first(std::min(size, rest.size()));
  }

  // Fills `out`, or only its first `size` bytes if it covers a bad sector.
  Result<std::size_t> read_at_least(Place at, std::span<std::byte> out, std::size_t size) {
    const StorageFile& file = ring_.file(at.first);
    if (at < failed_begin_ || at >= failed_end_) {  // each failure may take seconds
      auto all = file.read_at({at.second}, out);
      if (all.has_value() || !is_unreadable(all.error())) return all;
      failed_begin_ = at;
      failed_end_ = {at.first, at.second + out.size()};
    }
    const auto needed = out.first(std::min(size, out.size()));
    auto got = file.read_at({at.second}, needed);
    if (got.has_value() || !is_unreadable(got.error())) return got;
    unreadable_.insert(at);
    std::ranges::fill(needed, std::byte{0});
    return needed.size();
  }

  // 0 if the file does not begin with a header.
  Result<std::uint64_t> first_sequence(std::uint32_t file) {
    std::array<std::byte, round_header_bytes> block{};
    VARVE_TRY(read_at_least({file, 0}, block, block.size()));
    return parse_round_header(block, ring_.id(), 0).value_or(RoundHeader()).sequence;
  }

  Result<void> find_headers() {
    std::array<std::uint64_t, 2> first{};
    for (const std::uint32_t file : {0u, 1u}) {
      VARVE_TRY_ASSIGN(first[file], first_sequence(file));
    }
    const std::uint32_t newer = first[1] > first[0] ? 1 : 0;
    const std::uint32_t older = 1 - newer;
    VARVE_TRY(find_headers_in(newer, first[newer], std::nullopt));
    VARVE_TRY_ASSIGN(const auto last, newest_whole());
    // Without its first header, the other file may be the newer one.
    const bool is_ordered = last && first[older] != 0;
    if (is_ordered && last->header.start >= first[newer]) return {};
    return find_headers_in(older, first[older],
                           is_ordered ? std::optional(first[newer]) : std::nullopt);
  }

  // Headers below `first` are left from an earlier use of the file. Without a known `end`, only a
  // look at every block shows that nothing follows a bad one.
  Result<void> find_headers_in(std::uint32_t file, std::uint64_t first,
                               std::optional<std::uint64_t> end) {
    std::uint64_t last = 0;
    for (std::uint64_t position = 0; last + 1 != end;) {
      VARVE_TRY_ASSIGN(const Bytes block, read(file, position, round_header_bytes));
      const auto header = parse_round_header(block, ring_.id(), position);
      if (header && header->sequence >= first) {
        position = rounds_.emplace_back(PlacedRound{*header, file, position}).end();
        last = header->sequence;
      } else if (block.empty() || (has_writer_ && last >= proof_)) {
        break;
      } else {
        position += ring_block_bytes;
      }
    }
    std::stable_sort(rounds_.begin(), rounds_.end(), [](const auto& a, const auto& b) {
      return a.header.sequence < b.header.sequence;
    });
    return {};
  }

  // A running writer may have filled a place after this scan had passed it.
  void drop_after_gap() {
    std::uint64_t last = proof_;
    for (const PlacedRound& round : rounds_)
      if (round.header.sequence == last + 1) ++last;
    while (!rounds_.empty() && rounds_.back().header.sequence > last) rounds_.pop_back();
  }

  // Nullopt if the round is not whole. The result is valid until the next read.
  Result<std::optional<Bytes>> read_body(const PlacedRound& round) {
    VARVE_TRY_ASSIGN(const Bytes body, read(round.file, round.position + round_header_bytes,
                                            round.header.body_bytes));
    return is_whole_body(round.header, body) ? std::optional(body) : std::nullopt;
  }

  Result<std::optional<PlacedRound>> newest_whole() {
    for (std::size_t i = rounds_.size(); i-- > 0;) {
      VARVE_TRY_ASSIGN(const auto body, read_body(rounds_[i]));
      if (body) return std::optional(rounds_[i]);
    }
    return std::optional<PlacedRound>();
  }

  // A sequence number occurs twice if its first round was torn.
  Result<void> read_rounds(const PlacedRound& last) {
    std::uint64_t expected = last.header.start;
    for (const PlacedRound& round : rounds_) {
      const RoundHeader& header = round.header;
      if (header.sequence < expected || header.sequence > last.header.sequence) continue;
      VARVE_TRY_ASSIGN(const auto body, read_body(round));
      if (!body) continue;
      if (found_.rounds++ == 0) found_.offsets = {{header.first_offset}, {header.first_offset}};
      if (header.sequence != expected)
        note_lost(expected, header.sequence - 1, {header.first_offset});
      VARVE_TRY(visit_round(round, *body, [this](const auto& record, const RecordPlace& place) {
        note_journal_record(found_.leases, record, place);
      }));
      if (!found_.first_in[round.file]) found_.first_in[round.file] = round;
      found_.end_in[round.file] = std::max(found_.end_in[round.file], round.end());
      found_.offsets.end = {header.end_offset()};
      found_.last = round;
      expected = header.sequence + 1;
    }
    return {};
  }

  // Names the place of the first lost round if its header is left, or else the end of its predecessor.
  void note_lost(std::uint64_t first, std::uint64_t last, Offset next_readable) {
    const auto known = std::find_if(rounds_.begin(), rounds_.end(),
                                    [&](const auto& one) { return one.header.sequence == first; });
    const bool has_header = known != rounds_.end();
    const std::uint64_t begin = has_header ? known->position : found_.end_in[found_.last.file];
    found_.damage.push_back({std::string(ring_names[has_header ? known->file : found_.last.file]),
                             {begin},
                             {has_header ? known->end() : begin},
                             {found_.offsets.end, std::max(found_.offsets.end, next_readable)},
                             "the synced rounds " + std::to_string(first) + " to " +
                                 std::to_string(last) + " are damaged or missing"});
  }

  // A power loss can set PROOF back, so a later round may have been acknowledged.
  void check_successors() {
    const PlacedRound& last = found_.last;
    std::vector<Place> places{{last.file, last.end()}, {1 - last.file, 0}};
    if (const PlacedRound& torn = rounds_.back(); torn.header.sequence > last.header.sequence) {
      places.emplace_back(torn.file, torn.position + round_header_bytes);
      places.emplace_back(torn.file, torn.end());
    }
    for (const auto& [file, position] : places) {
      if (!unreadable_.contains({file, position})) continue;
      found_.damage.push_back({std::string(ring_names[file]),
                               {position},
                               {round_up(position + 1, ring_block_bytes)},
                               {found_.offsets.end, found_.offsets.end},
                               "the disk cannot read what may be a synced round"});
    }
  }

  void note_torn(const PlacedRound& round) {
    found_.torn_round = round;
    found_.torn.push_back({std::string(ring_names[round.file]),
                           {round.position},
                           {round.end()},
                           {found_.offsets.end, found_.offsets.end},
                           "the last round is incomplete"});
  }

  StorageBackend& storage_;
  const RingFiles& ring_;
  std::uint64_t proof_ = 0;  // from before the scan
  bool has_writer_ = false;
  std::vector<PlacedRound> rounds_;  // with a valid header, by sequence number
  RingContents found_;
  std::set<Place> unreadable_;  // where such reads began
  Place failed_begin_{};        // of the last read ahead that failed
  Place failed_end_{};

  std::vector<std::byte> buffer_;
  Bytes window_;
  std::uint32_t window_file_ = 0;
  std::uint64_t window_position_ = 0;
};

// Changes nothing. Beside a write-back it may report damage that a second scan does not find.
inline Result<RingContents> scan_ring(StorageBackend& storage, const RingFiles& ring) {
  return RingScanner(storage, ring).run();
}

}  // namespace varve::inline v0::detail
