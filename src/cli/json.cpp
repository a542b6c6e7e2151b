#include "json.hpp"

#include <chrono>

#include <fmt/format.h>

namespace varve::cli {

Json json_of(OffsetRange offsets) {
  return {{"begin", offsets.begin.value}, {"end", offsets.end.value}};
}

Json json_of(CipherKeyName key) {
  return {{"id", key.id}, {"check", fmt::format("{:08x}", key.check)}};
}

std::string to_text(CipherKeyName key) {
  return fmt::format("{}, check {:08x}", key.id, key.check);
}

Json json_of(const SegmentInfo& segment) {
  return {{"file", json_of(segment.file)},
          {"offsets", json_of(segment.offsets)},
          {"bytes", segment.bytes},
          {"newest", segment.newest ? json_of(*segment.newest) : Json()},
          {"sealed", segment.sealed}};
}

Json json_of(const Damage& damage) {
  return {{"file", json_of(damage.file)},
          {"begin", damage.begin.value},
          {"end", damage.end.value},
          {"offsets", damage.offsets.empty() ? Json() : json_of(damage.offsets)},
          {"what", json_of(damage.what)}};
}

Json json_of(const RecoveryReport& report) {
  return {{"clean", report.clean},
          {"segments", report.segments},
          {"segments_scanned", report.segments_scanned},
          {"records_scanned", report.records_scanned},
          {"bytes_scanned", report.bytes_scanned},
          {"frames_dropped", report.frames_dropped},
          {"bytes_dropped", report.bytes_dropped},
          {"torn", json_of(report.torn)},
          {"lost", json_of(report.lost)},
          {"unknown_files", json_of(report.unknown_files)},
          {"took_seconds", std::chrono::duration<double>(report.took).count()}};
}

Json json_of(const std::optional<CheckpointInfo>& checkpoint) {
  if (!checkpoint) return nullptr;
  return {{"offset", checkpoint->offset.value},
          {"bytes", checkpoint->bytes},
          {"time", json_of(checkpoint->time)}};
}

Json json_of(const VerifyReport& report) {
  return {{"intact", report.intact()},
          {"segments", report.segments},
          {"frames", report.frames},
          {"records", report.records},
          {"bytes", report.bytes},
          {"frames_compressed", report.frames_compressed},
          {"bytes_before_compression", report.bytes_before_compression},
          {"bytes_after_compression", report.bytes_after_compression},
          {"offsets", json_of(report.offsets)},
          {"damage", json_of(report.damage)},
          {"torn", json_of(report.torn)},
          {"repairable", json_of(report.repairable)},
          {"stale_indexes", json_of(report.stale_indexes)},
          {"unknown_files", json_of(report.unknown_files)},
          {"checkpoint", json_of(report.checkpoint)}};
}

Json json_of(const SnapshotReport& report) {
  return {{"offsets", json_of(report.offsets)},
          {"segments", report.segments},
          {"shared", report.shared},
          {"bytes", report.bytes},
          {"bytes_copied", report.bytes_copied}};
}

Json json_of(const CompactionReport& report) {
  return {{"dry_run", report.dry_run},
          {"passes", report.passes},
          {"cleaned_offset", report.cleaned_offset.value},
          {"segments_before", report.segments_before},
          {"segments_after", report.segments_after},
          {"segments_left_alone", report.segments_left_alone},
          {"bytes_before", report.bytes_before},
          {"bytes_after", report.bytes_after},
          {"records_before", report.records_before},
          {"records_removed", report.records_removed},
          {"tombstones_removed", report.tombstones_removed},
          {"tombstones_kept", report.tombstones_kept},
          {"keys", report.keys},
          {"key_map_bytes", report.key_map_bytes},
          {"took_seconds", std::chrono::duration<double>(report.took).count()}};
}

Json json_of(const FrameInfo& frame) {
  return {{"file", json_of(frame.file)},
          {"position", frame.position.value},
          {"state", to_text(frame.state)},
          {"what", json_of(frame.what)},
          {"version", frame.version},
          {"flags", frame.flags},
          {"kind", json_of(frame.kind)},
          {"body_bytes", frame.body_bytes},
          {"records", frame.records},
          {"codec", frame.codec ? Json(to_text(*frame.codec)) : Json()},
          {"bytes_before_compression", frame.codec ? Json(frame.bytes_before_compression) : Json()},
          {"base_offset", frame.base_offset.value},
          {"end_offset", frame.end_offset.value},
          {"sequence", frame.sequence},
          {"append_time", json_of(frame.append_time)},
          {"epoch", frame.epoch.value},
          {"sync_lag", frame.sync_lag},
          {"header_check", fmt::format("{:08x}", frame.header_check)},
          {"body_check", fmt::format("{:016x}", frame.body_check)}};
}

std::string_view to_text(FrameInfo::State state) {
  switch (state) {
    case FrameInfo::State::sealed:
      return "sealed";
    case FrameInfo::State::open:
      return "open";
    case FrameInfo::State::damaged:
      return "damaged";
  }
  return "unknown";
}

std::string to_text(Timestamp time) {
  return format_rfc3339(time).value_or(fmt::format("@{} ms", time.time_since_epoch().count()));
}

std::string to_text(const CheckpointInfo& checkpoint) {
  return fmt::format("checkpoint at offset {}, {} bytes, written {}", checkpoint.offset.value,
                     checkpoint.bytes, to_text(checkpoint.time));
}

std::string to_text(const Damage& damage) {
  std::string line =
      fmt::format("{} bytes [{}, {})", damage.file, damage.begin.value, damage.end.value);
  if (!damage.offsets.empty())
    line += fmt::format(" offsets [{}, {})", damage.offsets.begin.value, damage.offsets.end.value);
  return line + ": " + damage.what;
}

}  // namespace varve::cli
