#include "admin/salvage_facts.hpp"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "maintenance/pin_file.hpp"
#include "maintenance/start_file.hpp"
#include "varve/detail/base/key_names.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/recovery/log_id_search.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

class FactFinder {
 public:
  FactFinder(StorageBackend& storage, const Examination& found)
      : storage_(storage), found_(found), log_(found.manifest.log) {}

  Result<RebuiltFacts> run() {
    VARVE_TRY(read_start());
    VARVE_TRY_ASSIGN(const auto entries, storage_.list());
    for (const auto& [name, kind] : entries) {
      const auto read = kind == FileKind::file ? read_small_file(name) : Result<void>();
      if (!read && read.error() != Errc::corrupt) return read.error();
    }
    const auto& checkpoint = found_.manifest.checkpoint;
    if (found_.segments.empty())
      facts_.start_offset = checkpoint ? checkpoint->offset : facts_.issued_end;
    for (const ExaminedSegment& segment : found_.segments) VARVE_TRY(read_frames(segment));
    // Markers outlast a change back to plain text, so they count only if no data can tell.
    if (has_key_marker_ && facts_.epochs.empty() && !checkpoint) facts_.is_encrypted = true;
    if (checkpoint && checkpoint->is_encrypted()) facts_.is_encrypted = true;
    return std::move(facts_);
  }

 private:
  void note_issued(std::uint64_t end) {
    if (end <= offset_max.value) facts_.issued_end = std::max(facts_.issued_end, end);
  }

  Result<void> read_start() {
    const auto& segments = found_.segments;
    if (!segments.empty())  // the examination has found the start that a hole proves
      facts_.start_offset =
          std::max(segments.front().meta.base_offset, found_.manifest.start_offset);
    if (!is_regular(start_name)) return {};
    VARVE_TRY_ASSIGN(const auto hint, read_start_hint(storage_, log_));
    if (!hint) return {};
    facts_.last_epoch = hint->epoch;
    const auto was_first = [&](const ExaminedSegment& one) {
      return one.header && one.header->id == hint->first_segment_id;
    };
    facts_.has_start_hint = segments.empty() || std::ranges::any_of(segments, was_first);
    if (!facts_.has_start_hint) return {};
    facts_.start_offset = std::max(facts_.start_offset, hint->start_offset);
    note_issued(hint->start_offset);
    return {};
  }

  bool is_regular(std::string_view name) const {
    return std::ranges::count(found_.inventory.misplaced, name, &Damage::file) == 0;
  }

  Result<void> read_small_file(const std::string& name) {
    if (parse_key_marker(name)) has_key_marker_ = true;
    if (name == pins_name) {
      VARVE_TRY_ASSIGN(const PinList pins, read_pins(storage_, log_));
      for (const NamedPin& pin : pins) note_issued(pin.offset.value);
    }
    if (parse_offset_name(name, reader_pin_suffix)) return read_reader(name);
    if (const auto base = parse_offset_name(name, index_suffix);
        base && found_.inventory.find(base->value) == nullptr)
      return read_index_of_lost_segment(name);
    if (is_manifest_name(name) && found_.segments.empty()) return read_damaged_manifest(name);
    return {};
  }

  // A position beyond the last segment may be one that a truncation has passed.
  Result<void> read_reader(const std::string& name) {
    VARVE_TRY_ASSIGN(const ReaderSlots slots, read_reader_pin(storage_, name, log_));
    for (const std::optional<ReaderPin>& slot : slots) {
      if (!slot) continue;
      facts_.last_epoch = std::max(facts_.last_epoch, static_cast<std::uint32_t>(slot->epoch));
      if (found_.segments.empty()) note_issued(slot->pin.offset.value);
    }
    return {};
  }

  Result<void> read_index_of_lost_segment(const std::string& name) {
    VARVE_TRY_ASSIGN(const auto head, read_if_present(storage_, name, index_header_bytes));
    if (head.size() != index_header_bytes) return {};
    const IndexIdentity of{log_, load_le<std::uint64_t>(head.data() + 32),
                           load_le<std::uint64_t>(head.data() + 40)};
    const auto index = SealedIndex::load(storage_, name, of);
    if (index && index->size() != 0) note_issued((*index)(index->size() - 1).offset + 1);
    return {};
  }

  // Nothing verifies its start and its end, but damage rarely raises both.
  Result<void> read_damaged_manifest(const std::string& name) {
    VARVE_TRY_ASSIGN(const auto head, read_if_present(storage_, name, manifest_fixed_bytes));
    if (head.size() != manifest_fixed_bytes) return {};
    const auto start = load_le<std::uint64_t>(head.data() + 40);
    const auto end = load_le<std::uint64_t>(head.data() + 72);
    const LogId id = log_id_in_head(head);
    if (id.low == log_.low || id.high == log_.high) note_issued(std::min(start, end));
    return {};
  }

  Result<void> read_frames(const ExaminedSegment& segment) {
    const SegmentScan& scan = segment.scan;
    if (scan.compressed.any_encrypted) facts_.is_encrypted = true;
    auto& epochs = facts_.epochs;
    const bool has_holes =
        segment.meta.base_offset + scan.records + scan.records_after < scan.far_end.next_offset;
    const bool has_new_epoch = epochs.empty() || scan.epoch > epochs.back().epoch;
    if (!segment.header || (!has_new_epoch && (!has_holes || facts_.is_compacted))) return {};
    ScanOptions options;
    options.visit = [&](const Frame& frame) {
      if (!frame.good() || frame.header.is_control()) return true;
      if (frame.header.is_compacted()) facts_.is_compacted = true;
      if (frame.count == 0 || (!epochs.empty() && frame.header.epoch <= epochs.back().epoch))
        return true;
      const std::uint64_t offset = std::max(frame.header.base_offset, facts_.start_offset);
      std::erase_if(epochs, [&](const EpochStart& one) { return one.offset >= offset; });
      epochs.push_back({frame.header.epoch, offset});
      return true;
    };
    VARVE_TRY(scan_again(storage_, log_, segment, std::move(options), true));
    return {};
  }

  StorageBackend& storage_;
  const Examination& found_;
  const LogId log_;
  RebuiltFacts facts_{};
  bool has_key_marker_ = false;
};

// Such as "named pins or a checkpoint".
std::string absent_parts(const Manifest& manifest) {
  std::string parts;
  for (const auto& [has, part] :
       {std::pair(manifest.has_pins, "named pins"), std::pair(manifest.has_values, "values"),
        std::pair(manifest.checkpoint.has_value(), "a checkpoint")})
    if (!has) parts.append(parts.empty() ? "" : " or ").append(part);
  return parts;
}

}  // namespace

Result<RebuiltFacts> rebuild_facts(StorageBackend& storage, const Examination& found) {
  return FactFinder(storage, found).run();
}

void apply_rebuilt_facts(const RebuiltFacts& facts, Manifest& manifest,
                         std::vector<Damage>& uncertain) {
  const OffsetRange all{{manifest.start_offset}, {manifest.next_offset}};
  const std::string start = std::to_string(manifest.start_offset);
  const std::string end = std::to_string(manifest.next_offset);
  const auto say = [&](OffsetRange offsets, std::string what) {
    uncertain.push_back({std::string(manifest_name), {}, {}, offsets, std::move(what)});
  };
  manifest.encrypted = facts.is_encrypted;
  manifest.epochs = facts.epochs;
  std::erase_if(manifest.epochs,
                [&](const EpochStart& one) { return one.offset >= manifest.next_offset; });
  if (!all.empty()) {
    say(all, "deleted records may have returned: the log starts at offset " + start +
                 (facts.has_start_hint ? ", as it did when it was last closed"
                                       : ", where its first segment does") +
                 "; repeat any trim or truncation since then");
  }
  say({}, "segments before offset " + start + " or from offset " + end +
              " on may be lost unnoticed; new records get the offsets from " + end + " on");
  say({},
      "any stored settings are lost, so the command applies no retention, compaction or bound "
      "until a program opens the log or `varve configure` sets them");
  if (facts.is_compacted) {
    manifest.compared_offset = manifest.next_offset;
    say({}, "compaction may have reached offset " + end +
                ", so the log cannot be truncated or given a checkpoint below it");
  }
  if (const std::string parts = absent_parts(manifest); !parts.empty())
    say({}, "if the log had " + parts + ", they are lost");
}

}  // namespace varve::inline v0::detail
