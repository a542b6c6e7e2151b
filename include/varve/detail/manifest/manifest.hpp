// Manifest: which segments are the log, in order, and the few facts that must not be guessed. Storing
// it (manifest_file.hpp) is the commit point of every change of structure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/base/clock_steps.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_format.hpp"
#include "varve/detail/manifest/clock_format.hpp"
#include "varve/detail/manifest/settings_format.hpp"
#include "varve/detail/segment/segment_file.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// How often something is tried that a change of the log's files meanwhile, by its writer, makes
// fail or look damaged.
inline constexpr int attempts_beside_writer = 20;

// The first offset of an epoch.
struct EpochStart {
  std::uint32_t epoch = 0;
  std::uint64_t offset = 0;
};

// The epoch in which a copy continues, if its last one is `epoch`. The original and other copies
// continue from there too, so it is far ahead and random: one of 2^28 at first. The range shrinks
// with the square of the epochs that are left, so that they last for 100,000 copies of copies.
constexpr std::uint32_t epoch_of_copy(std::uint32_t epoch, std::uint64_t random) noexcept {
  const std::uint64_t left = ~epoch;
  const std::uint64_t range = std::max<std::uint64_t>(left * left >> 36, 1);
  return epoch + static_cast<std::uint32_t>(1 + range / 256 + random % range);
}

// Whether the log itself keeps its epochs apart from those of other logs and of its copies.
inline bool draws_epochs(const Options& options) noexcept {
  return !options.replicator && options.epoch == CopyEpoch::unique;
}

// A segment that no longer belongs to the log and whose file is to go.
struct DroppedSegment {
  std::uint64_t id = 0;
  std::uint64_t base_offset = 0;
  // These two are not stored. Its file may be reused once the log starts at or after `end_offset`.
  std::uint64_t end_offset = ~std::uint64_t{0};
  std::uint32_t used_bytes = 0;
};

// The journal that may hold durable frames which the segments lack.
struct JournalMark {
  std::uint64_t lease = 0;  // 0: there is none
  std::string path{};
  std::uint32_t renewals = 0;  // a journal that knows of fewer is an old copy
};

// All of it but the list of segments.
struct ManifestFacts {
  LogId log{};
  std::uint64_t generation = 0;
  std::uint64_t start_offset = 0;
  std::uint64_t next_segment_id = 1;
  bool clean = false;  // closed properly: the state below is that of the log's very end

  // Files are being replaced by those that the list below names: see salvage.hpp.
  bool salvaging = false;

  // A replicator keeps it like its replicas.
  bool replicated = false;

  // A writer without a cipher must not add records or checkpoints.
  bool encrypted = false;

  // A backup or a restored log that no writer has opened yet. That writer skips epochs.
  bool is_copy = false;

  // The file of values exists, so its absence is damage. The same for the file of pins.
  bool has_values = false;
  bool has_pins = false;

  // Tells the files that the last writer used from a copy of them. 0: unknown.
  std::uint64_t stamp = 0;

  // What stands after the end of the last segment, and the files of those dropped, must go before
  // anything is done with the log: see truncate_suffix.hpp.
  bool truncating = false;

  // What the segment after the last one listed continues; with `clean`, what the next frame does.
  std::uint64_t next_offset = 0;
  std::uint64_t next_sequence = 0;
  std::uint64_t next_position = 0;  // counted through all segments
  std::int64_t append_time_ms = no_time;

  // Compaction has seen all records below it, and left the latest of each key.
  std::uint64_t cleaned_offset = 0;
  // Records below it may have superseded others. It is above `cleaned_offset` after a pass that was
  // interrupted or met damage. Stored as a number of segments, so it may grow to the end of one.
  std::uint64_t compared_offset = 0;

  // When a compaction pass is due to remove expired tombstones. `no_time`: none is known.
  std::int64_t expiry_pass_ms = no_time;

  // No segment that ends at the start of an epoch up to this one has a tail. 0: unknown.
  std::uint32_t tail_free_epoch = 0;

  // Where the compacted prefix of a replica ends. Only the frames after it are one entry each.
  std::uint64_t prefix_sequence = 0;
  std::uint64_t prefix_offset = 0;

  std::vector<EpochStart> epochs{};
  std::vector<DroppedSegment> dropped{};
  std::optional<CheckpointMeta> checkpoint{};
  JournalMark journal{};
  ClockSteps clock{};
  StoredSettings settings{};

  // The log was durable at least up to this offset, wherever its segments end.
  std::uint64_t least_end_offset() const noexcept {
    return checkpoint ? checkpoint->offset : start_offset;
  }

  std::uint32_t epoch() const noexcept { return epochs.empty() ? 0 : epochs.back().epoch; }

  bool has_prefix() const noexcept { return replicated && prefix_sequence != 0; }

  // Their files are gone.
  void forget_dropped(const std::vector<DroppedSegment>& gone) {
    std::vector<std::uint64_t> ids(gone.size());
    std::ranges::transform(gone, ids.begin(), &DroppedSegment::id);
    std::ranges::sort(ids);
    std::erase_if(dropped,
                  [&](const auto& one) { return std::ranges::binary_search(ids, one.id); });
  }

  // From there on records have that epoch. One that got no record is forgotten.
  void begin_epoch(std::uint32_t epoch, std::uint64_t offset) {
    if (!epochs.empty() && epochs.back().offset == offset) epochs.pop_back();
    epochs.push_back({epoch, offset});
  }

  // Those that began before the one at `start_offset`.
  void forget_epochs() {
    while (epochs.size() > 1 && epochs[1].offset <= start_offset) epochs.erase(epochs.begin());
  }

  // Of a replicated log only the latest is here: its replicator knows where each begins.
  void note_epoch(std::uint32_t latest) {
    if (latest > epoch()) epochs = {{latest, start_offset}};
  }
};

struct Manifest : ManifestFacts {
  // The last one may be unsealed; its end is then what was durable.
  std::vector<SegmentMeta> segments{};

  // The last listed segment that does not begin after that offset, or null.
  const SegmentMeta* segment_up_to(std::uint64_t offset) const noexcept;

  // Whether a segment that begins there is listed.
  bool lists(std::uint64_t base_offset) const noexcept {
    const SegmentMeta* const found = segment_up_to(base_offset);
    return found != nullptr && found->base_offset == base_offset;
  }

  // For those who only read: a log that is being cut ends where the manifest says already, whatever
  // still stands after that.
  void take_as_cut() noexcept {
    if (truncating) clean = true;
  }

  // The log ends after the last segment listed, if there is one.
  void end_after_last() noexcept {
    if (segments.empty()) return;
    const SegmentMeta& last = segments.back();
    next_offset = last.end_offset;
    next_sequence = last.end_sequence;
    next_position = last.next_position();
  }
};

std::vector<std::byte> encode_manifest(const Manifest& manifest);

// Errors: Errc::corrupt, Errc::unsupported_format.
Result<Manifest> decode_manifest(Bytes file);

// Layout (docs/internals/format.md): a head, then epochs, segments, dropped segments and what
// compacted ones replaced, the optional parts, then the check. Each version has added fields
// to the end of the head.
inline constexpr std::uint32_t manifest_version = 7;
inline constexpr std::uint32_t manifest_prefix_version = 2;
inline constexpr std::uint32_t manifest_checkpoint_version = 3;
inline constexpr std::uint32_t manifest_journal_version = 4;
// The directory holds a journal's ring, and no log; see replay/ring_format.hpp.
inline constexpr std::uint32_t manifest_ring_version = 5;
inline constexpr std::size_t manifest_fixed_bytes = 120;
inline constexpr std::size_t manifest_checkpoint_at = 136;
inline constexpr std::size_t manifest_lease_at = 176;
inline constexpr std::size_t manifest_tail_free_at = 188;
inline constexpr std::size_t manifest_stamp_at = 192;
inline constexpr std::size_t manifest_path_at = 200;
inline constexpr std::size_t manifest_epoch_bytes = 16;
inline constexpr std::size_t manifest_segment_bytes = 64;
inline constexpr std::size_t manifest_dropped_bytes = 16;
inline constexpr std::size_t manifest_replaced_bytes = 32;
inline constexpr std::size_t manifest_check_bytes = 8;
inline constexpr std::uint32_t flag_clean = 1;
inline constexpr std::uint32_t flag_salvaging = 2;
inline constexpr std::uint32_t flag_replicated = 4;
inline constexpr std::uint32_t flag_truncating = 8;
inline constexpr std::uint32_t flag_encrypted = 16;
inline constexpr std::uint32_t flag_checkpoint = 32;  // from version 4 on
inline constexpr std::uint32_t flag_copy = 64;
inline constexpr std::uint32_t flag_values = 128;
inline constexpr std::uint32_t flag_pins = 256;
inline constexpr std::uint32_t flag_clock = 512;
inline constexpr std::uint32_t flag_settings = 1024;
inline constexpr std::uint32_t flag_expiry_pass = 2048;
inline constexpr std::uint32_t flag_sealed = 1;
inline constexpr std::uint64_t manifest_bytes_max = 1u << 30;

inline void put_segment(std::byte* at, const SegmentMeta& segment) {
  store_le(at, segment.id);
  store_le(at + 8, segment.base_offset);
  store_le(at + 16, segment.end_offset);
  store_le(at + 24, segment.base_sequence);
  store_le(at + 32, segment.end_sequence);
  store_le(at + 40, segment.base_position);
  store_le(at + 48, segment.newest_ms);
  store_le(at + 56, segment.end_position);
  store_le(at + 60, segment.sealed ? flag_sealed : 0u);
}

inline SegmentMeta get_segment(const std::byte* at) {
  SegmentMeta segment;
  segment.id = load_le<std::uint64_t>(at);
  segment.base_offset = load_le<std::uint64_t>(at + 8);
  segment.end_offset = load_le<std::uint64_t>(at + 16);
  segment.base_sequence = load_le<std::uint64_t>(at + 24);
  segment.end_sequence = load_le<std::uint64_t>(at + 32);
  segment.base_position = load_le<std::uint64_t>(at + 40);
  segment.newest_ms = load_le<std::int64_t>(at + 48);
  segment.end_position = load_le<std::uint32_t>(at + 56);
  segment.sealed = load_le<std::uint32_t>(at + 60) == flag_sealed;
  return segment;
}

inline void put_checkpoint(std::byte* at, const CheckpointMeta& checkpoint) {
  store_le(at, checkpoint.id);
  store_le(at + 8, checkpoint.offset);
  store_le(at + 16, checkpoint.bytes);
  store_le(at + 24, checkpoint.time_ms);
  store_le(at + 32, checkpoint.trim_offset);
}

inline CheckpointMeta get_checkpoint(const std::byte* at) {
  return {load_le<std::uint64_t>(at), load_le<std::uint64_t>(at + 8),
          load_le<std::uint64_t>(at + 16), load_le<std::int64_t>(at + 24),
          load_le<std::uint64_t>(at + 32)};
}

inline std::uint32_t flags_of(const ManifestFacts& facts) noexcept {
  return (facts.clean ? flag_clean : 0u) | (facts.salvaging ? flag_salvaging : 0u) |
         (facts.replicated ? flag_replicated : 0u) | (facts.truncating ? flag_truncating : 0u) |
         (facts.encrypted ? flag_encrypted : 0u) | (facts.checkpoint ? flag_checkpoint : 0u) |
         (facts.is_copy ? flag_copy : 0u) | (facts.has_values ? flag_values : 0u) |
         (facts.has_pins ? flag_pins : 0u) | (facts.clock.boot != 0 ? flag_clock : 0u) |
         (settings_bytes(facts.settings) != 0 ? flag_settings : 0u) |
         (facts.expiry_pass_ms != no_time ? flag_expiry_pass : 0u);
}

// The size of the head without the journal's path, which ends it. 0: no manifest has that version.
constexpr std::size_t manifest_head_bytes(std::uint32_t version) noexcept {
  switch (version) {
    case format_version:
      return manifest_fixed_bytes;
    case manifest_prefix_version:
      return manifest_checkpoint_at;
    case manifest_checkpoint_version:
      return manifest_lease_at;
    case manifest_journal_version:
      return manifest_lease_at + 12;
    case manifest_version:
      return manifest_path_at;
    default:
      return 0;
  }
}

inline Error bad_manifest(const char* what) {
  return damage_error(std::string(manifest_name), what);
}

// Whether the last segment ends where a log that was closed does.
inline bool ends_as_closed(const Manifest& manifest) {
  if (manifest.least_end_offset() > manifest.next_offset) return false;
  if (manifest.segments.empty()) return true;
  const SegmentMeta& last = manifest.segments.back();
  return last.end_offset == manifest.next_offset && last.end_sequence == manifest.next_sequence &&
         last.next_position() == manifest.next_position;
}

// What no writer of this format leaves behind, however its process ended.
inline const char* inconsistency(const Manifest& manifest) {
  if (manifest.start_offset > offset_max.value || manifest.next_offset > offset_max.value ||
      manifest.cleaned_offset > offset_max.value || manifest.prefix_offset > offset_max.value)
    return "an offset is out of bounds";
  if (manifest.next_position > position_max) return "a position is out of bounds";
  if (const auto& checkpoint = manifest.checkpoint;
      checkpoint &&
      (checkpoint->offset < std::max(manifest.start_offset, checkpoint->trim_offset) ||
       checkpoint->offset > offset_max.value || checkpoint->bytes > position_max))
    return "the checkpoint entry is invalid";
  for (std::size_t i = 0; i < manifest.segments.size(); ++i) {
    const SegmentMeta& segment = manifest.segments[i];
    if (!segment.sealed && i + 1 != manifest.segments.size())
      return "a segment before the last one is not sealed";
    const bool has_extent = segment.end_position >= segment_header_bytes ||
                            (segment.end_position == 0 && !segment.sealed && !manifest.clean);
    if (segment.base_offset > segment.end_offset || segment.end_offset > offset_max.value ||
        segment.base_position > position_max || segment.end_position % frame_alignment != 0 ||
        !has_extent ||
        next_id_after(manifest.next_segment_id, segment.id) != manifest.next_segment_id)
      return "a segment entry is invalid";
    if (segment.is_compacted() && !segment.sealed) return "a compacted segment is not sealed";
    if (segment.replaced && (!segment.is_compacted() || segment.replaced->span > position_max))
      return "the entry of a compacted segment is invalid";
    if (i > 0 && manifest.segments[i - 1].end_offset != segment.base_offset)
      return "segments are out of order";
  }
  if (manifest.clean && !ends_as_closed(manifest))
    return "the end of the log does not match the last segment";
  std::vector<std::uint64_t> ids;
  ids.reserve(manifest.segments.size());
  for (const SegmentMeta& segment : manifest.segments) ids.push_back(segment.id);
  std::sort(ids.begin(), ids.end());
  if (std::adjacent_find(ids.begin(), ids.end()) != ids.end())
    return "two segments have the same id";
  return nullptr;
}

inline const SegmentMeta* Manifest::segment_up_to(std::uint64_t offset) const noexcept {
  const auto after = std::upper_bound(
      segments.begin(), segments.end(), offset,
      [](std::uint64_t wanted, const SegmentMeta& meta) { return wanted < meta.base_offset; });
  return after == segments.begin() ? nullptr : &*std::prev(after);
}

inline constexpr std::ptrdiff_t compared_segments_max = 0xFFFF;  // stands for all

inline std::uint16_t compared_segments(const Manifest& manifest) noexcept {
  if (manifest.compared_offset <= manifest.cleaned_offset) return 0;
  const auto count = std::ranges::count_if(manifest.segments, [&](const SegmentMeta& one) {
    return one.base_offset < manifest.compared_offset;
  });
  return static_cast<std::uint16_t>(std::min(count, compared_segments_max));
}

inline std::uint64_t compared_offset(const Manifest& manifest, std::size_t segments) noexcept {
  if (segments == 0) return 0;
  const bool is_listed = segments < compared_segments_max && segments <= manifest.segments.size();
  return is_listed ? manifest.segments[segments - 1].end_offset : manifest.next_offset;
}

// The parts that follow the lists, each only if its flag is set.
inline std::size_t optional_parts_bytes(const ManifestFacts& facts) noexcept {
  return clock_bytes(facts.clock) + settings_bytes(facts.settings) +
         (facts.expiry_pass_ms != no_time ? 8 : 0);
}

inline void put_optional_parts(std::byte* at, const ManifestFacts& facts) {
  at = put_clock(at, facts.clock);
  put_settings(at, facts.settings);
  if (facts.expiry_pass_ms != no_time)
    store_le(at + settings_bytes(facts.settings), facts.expiry_pass_ms);
}

inline std::vector<std::byte> encode_manifest(const Manifest& manifest) {
  const auto compacted = static_cast<std::size_t>(
      std::count_if(manifest.segments.begin(), manifest.segments.end(),
                    [](const SegmentMeta& one) { return one.replaced.has_value(); }));
  const Bytes path = bytes(manifest.journal.path);
  const std::size_t head = manifest_path_at + path.size();
  const std::size_t size = head + manifest.epochs.size() * manifest_epoch_bytes +
                           manifest.segments.size() * manifest_segment_bytes +
                           manifest.dropped.size() * manifest_dropped_bytes +
                           compacted * manifest_replaced_bytes + optional_parts_bytes(manifest) +
                           manifest_check_bytes;
  std::vector<std::byte> file(size);
  std::byte* at = file.data();
  store_le(at, manifest_magic);
  store_le(at + 8, manifest_version);
  store_le(at + 12, static_cast<std::uint32_t>(size));
  store_le(at + 16, manifest.log.low);
  store_le(at + 24, manifest.log.high);
  store_le(at + 32, manifest.generation);
  store_le(at + 40, manifest.start_offset);
  store_le(at + 48, manifest.next_segment_id);
  store_le(at + 56, flags_of(manifest));
  store_le(at + 58, compared_segments(manifest));
  store_le(at + 60, static_cast<std::uint32_t>(manifest.epochs.size()));
  store_le(at + 64, static_cast<std::uint32_t>(manifest.segments.size()));
  store_le(at + 68, static_cast<std::uint32_t>(manifest.dropped.size()));
  store_le(at + 72, manifest.next_offset);
  store_le(at + 80, manifest.next_sequence);
  store_le(at + 88, manifest.next_position);
  store_le(at + 96, manifest.append_time_ms);
  store_le(at + 104, manifest.cleaned_offset);
  store_le(at + 112, static_cast<std::uint32_t>(compacted));
  store_le(at + 116, static_cast<std::uint32_t>(path.size()));
  if (manifest.has_prefix()) {
    store_le(at + manifest_fixed_bytes, manifest.prefix_sequence);
    store_le(at + manifest_fixed_bytes + 8, manifest.prefix_offset);
  }
  if (manifest.checkpoint) put_checkpoint(at + manifest_checkpoint_at, *manifest.checkpoint);
  store_le(at + manifest_lease_at, manifest.journal.lease);
  store_le(at + manifest_lease_at + 8, manifest.journal.renewals);
  store_le(at + manifest_tail_free_at, manifest.tail_free_epoch);
  store_le(at + manifest_stamp_at, manifest.stamp);
  std::ranges::copy(path, at + manifest_path_at);
  at += head;
  for (const EpochStart& epoch : manifest.epochs) {
    store_le(at, epoch.epoch);
    store_le(at + 8, epoch.offset);
    at += manifest_epoch_bytes;
  }
  for (const SegmentMeta& segment : manifest.segments) {
    put_segment(at, segment);
    at += manifest_segment_bytes;
  }
  for (const DroppedSegment& dropped : manifest.dropped) {
    store_le(at, dropped.id);
    store_le(at + 8, dropped.base_offset);
    at += manifest_dropped_bytes;
  }
  for (const SegmentMeta& segment : manifest.segments) {
    if (!segment.replaced) continue;
    store_le(at, segment.id);
    store_le(at + 8, segment.replaced->span);
    store_le(at + 16, segment.replaced->last_id);
    store_le(at + 24, segment.replaced->last_end);
    at += manifest_replaced_bytes;
  }
  put_optional_parts(at, manifest);
  const Bytes checked = Bytes(file).first(size - manifest_check_bytes);
  store_le(file.data() + checked.size(), checksum(checked));
  return file;
}

inline ManifestFacts get_head(Bytes head) {
  const std::byte* const at = head.data();
  const auto version = load_le<std::uint32_t>(at + 8);
  const auto flags = load_le<std::uint32_t>(at + 56);
  ManifestFacts facts;
  facts.log = {load_le<std::uint64_t>(at + 16), load_le<std::uint64_t>(at + 24)};
  facts.generation = load_le<std::uint64_t>(at + 32);
  facts.start_offset = load_le<std::uint64_t>(at + 40);
  facts.next_segment_id = load_le<std::uint64_t>(at + 48);
  facts.clean = (flags & flag_clean) != 0;
  facts.salvaging = (flags & flag_salvaging) != 0;
  facts.replicated = (flags & flag_replicated) != 0;
  facts.encrypted = (flags & flag_encrypted) != 0;
  facts.is_copy = (flags & flag_copy) != 0;
  facts.has_values = (flags & flag_values) != 0;
  facts.has_pins = (flags & flag_pins) != 0;
  facts.truncating = (flags & flag_truncating) != 0;
  facts.next_offset = load_le<std::uint64_t>(at + 72);
  facts.next_sequence = load_le<std::uint64_t>(at + 80);
  facts.next_position = load_le<std::uint64_t>(at + 88);
  facts.append_time_ms = load_le<std::int64_t>(at + 96);
  facts.cleaned_offset = load_le<std::uint64_t>(at + 104);
  if (version >= manifest_prefix_version) {
    facts.prefix_sequence = load_le<std::uint64_t>(at + manifest_fixed_bytes);
    facts.prefix_offset = load_le<std::uint64_t>(at + manifest_fixed_bytes + 8);
  }
  const bool has_journal = version >= manifest_journal_version;
  if (version == manifest_checkpoint_version || (has_journal && (flags & flag_checkpoint) != 0))
    facts.checkpoint = get_checkpoint(at + manifest_checkpoint_at);
  if (has_journal)
    facts.journal = {load_le<std::uint64_t>(at + manifest_lease_at),
                     std::string(text(head.subspan(manifest_head_bytes(version)))),
                     load_le<std::uint32_t>(at + manifest_lease_at + 8)};
  if (version >= manifest_version) {
    facts.tail_free_epoch = load_le<std::uint32_t>(at + manifest_tail_free_at);
    facts.stamp = load_le<std::uint64_t>(at + manifest_stamp_at);
  }
  return facts;
}

inline Result<void> get_optional_parts(Bytes parts, std::uint32_t flags, ManifestFacts& facts) {
  if ((flags & flag_clock) != 0) {
    auto clock = get_clock(parts);
    if (!clock) return bad_manifest("the steps of the clock are invalid");
    facts.clock = *std::move(clock);
  }
  parts = parts.subspan(clock_bytes(facts.clock));
  if ((flags & flag_settings) != 0) {
    VARVE_TRY_ASSIGN(facts.settings, get_settings(parts));
    parts = parts.subspan(settings_part_bytes);
  }
  if ((flags & flag_expiry_pass) == 0) return {};
  if (parts.size() < 8) return bad_manifest("the time of the next compaction pass is missing");
  facts.expiry_pass_ms = load_le<std::int64_t>(parts.data());
  return {};
}

// Whether the bytes are undamaged, whatever their version.
inline bool is_whole_manifest(Bytes file) noexcept {
  if (file.size() < manifest_fixed_bytes + manifest_check_bytes) return false;
  const Bytes checked = file.first(file.size() - manifest_check_bytes);
  return load_le<std::uint64_t>(file.data()) == manifest_magic &&
         checksum(checked) == load_le<std::uint64_t>(file.data() + checked.size());
}

inline Result<Manifest> decode_manifest(Bytes file) {
  const std::byte* at = file.data();
  if (file.size() < manifest_fixed_bytes + manifest_check_bytes ||
      load_le<std::uint64_t>(at) != manifest_magic)
    return bad_manifest("not a manifest");
  if (!is_whole_manifest(file)) return bad_manifest("checksum mismatch");
  const auto version = load_le<std::uint32_t>(at + 8);
  if (version == manifest_ring_version)
    return Error(Errc::unsupported_format,
                 "MANIFEST: this is a journal, not a log; open the logs that use it");
  std::size_t head = manifest_head_bytes(version);
  if (head == 0)
    return Error(Errc::unsupported_format, "MANIFEST: format version " + std::to_string(version) +
                                               ", this varve reads up to " +
                                               std::to_string(manifest_version) +
                                               "; upgrade varve");
  if (version >= manifest_journal_version)
    head += std::min<std::size_t>(load_le<std::uint32_t>(at + 116), file.size());
  if (load_le<std::uint32_t>(at + 12) != file.size())
    return bad_manifest("the recorded size does not match the file size");

  const auto epochs = load_le<std::uint32_t>(at + 60);
  const auto segments = load_le<std::uint32_t>(at + 64);
  const auto dropped = load_le<std::uint32_t>(at + 68);
  const auto compacted = load_le<std::uint32_t>(at + 112);
  const std::uint64_t needed = head + manifest_check_bytes +
                               epochs * std::uint64_t{manifest_epoch_bytes} +
                               segments * std::uint64_t{manifest_segment_bytes} +
                               dropped * std::uint64_t{manifest_dropped_bytes} +
                               compacted * std::uint64_t{manifest_replaced_bytes};
  // The current version may have zeros before its check.
  if (file.size() < needed || (file.size() > needed && version != manifest_version))
    return bad_manifest("the entry counts do not match the file size");

  Manifest manifest{get_head(file.first(head))};
  at += head;
  for (std::uint32_t i = 0; i < epochs; ++i, at += manifest_epoch_bytes)
    manifest.epochs.push_back({load_le<std::uint32_t>(at), load_le<std::uint64_t>(at + 8)});
  manifest.segments.reserve(segments);
  for (std::uint32_t i = 0; i < segments; ++i, at += manifest_segment_bytes)
    manifest.segments.push_back(get_segment(at));
  for (std::uint32_t i = 0; i < dropped; ++i, at += manifest_dropped_bytes)
    manifest.dropped.push_back({load_le<std::uint64_t>(at), load_le<std::uint64_t>(at + 8)});
  auto segment = manifest.segments.begin();  // they come in the same order
  for (std::uint32_t i = 0; i < compacted; ++i, at += manifest_replaced_bytes) {
    const auto id = load_le<std::uint64_t>(at);
    segment = std::find_if(segment, manifest.segments.end(),
                           [&](const SegmentMeta& one) { return one.id == id; });
    if (segment == manifest.segments.end())
      return bad_manifest("the entry of a compacted segment is invalid");
    segment->replaced = Replaced{load_le<std::uint64_t>(at + 8), load_le<std::uint64_t>(at + 16),
                                 load_le<std::uint64_t>(at + 24)};
    ++segment;
  }
  if (version == manifest_version)
    VARVE_TRY(get_optional_parts({at, file.data() + file.size() - manifest_check_bytes},
                                 load_le<std::uint32_t>(file.data() + 56), manifest));
  manifest.compared_offset = compared_offset(manifest, load_le<std::uint16_t>(file.data() + 58));
  if (const char* wrong = inconsistency(manifest)) return bad_manifest(wrong);
  return manifest;
}

}  // namespace varve::inline v0::detail
