// The events that a Logger hears of: one place for their names, levels and fields.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "varve/logger.hpp"

namespace varve::inline v0::detail::events {

// An event with N fields, the log's name among them.
template <std::size_t N>
struct Event {
  std::string_view name{};
  LogLevel level = LogLevel::info;
  std::string_view help{};
  std::array<std::string_view, N> fields{};
};

template <class... Fields>
constexpr Event<sizeof...(Fields) + 1> event(std::string_view name, LogLevel level,
                                             std::string_view help, Fields... fields) {
  return {name, level, help, {"log", fields...}};
}

inline constexpr auto opened = event("opened", LogLevel::info, "the log was opened", "access",
                                     "start_offset", "end_offset", "segments", "took_seconds");
inline constexpr auto open_failed = event(
    "open_failed", LogLevel::error, "the log could not be opened", "category", "code", "error");
inline constexpr auto recovered = event(
    "recovered", LogLevel::info, "the log had not been closed cleanly, so its tail was scanned",
    "segments_scanned", "records_scanned", "bytes_scanned", "frames_dropped", "bytes_dropped");
inline constexpr auto torn_tail =
    event("torn_tail", LogLevel::warn, "an incomplete write was dropped; no durable data was lost",
          "file", "begin_position", "end_position", "what");
inline constexpr auto records_lost = event(
    "records_lost", LogLevel::error, "durable records are damaged; the others remain readable",
    "file", "begin_position", "end_position", "begin_offset", "end_offset", "what");
inline constexpr auto manifest_repaired =
    event("manifest_repaired", LogLevel::warn,
          "a copy of the manifest is written again from the other one", "file", "what");
inline constexpr auto unknown_file =
    event("unknown_file", LogLevel::warn,
          "a file that does not belong to varve was found and left in place", "file");
inline constexpr auto setting_removed =
    event("setting_removed", LogLevel::warn,
          "the writer's options lack a stored bound, retention or compaction; see keep_settings",
          "setting");
inline constexpr auto synced =
    event("synced", LogLevel::debug, "a sync completed", "durable_offset", "took_seconds");
inline constexpr auto segment_rolled =
    event("segment_rolled", LogLevel::info, "a segment was sealed and the next one started", "file",
          "begin_offset", "end_offset", "bytes");
inline constexpr auto segment_removed =
    event("segment_removed", LogLevel::info, "a segment was removed from the log", "file",
          "begin_offset", "end_offset", "bytes");
inline constexpr auto records_forgotten =
    event("records_forgotten", LogLevel::info, "the start offset advanced", "why",
          "old_start_offset", "start_offset", "segments");
inline constexpr auto retention_held =
    event("retention_held", LogLevel::info, "a pin or checkpoint prevents deleting more",
          "pinned_offset", "wanted_start_offset");
inline constexpr auto retention_exceeded =
    event("retention_exceeded", LogLevel::warn,
          "a pin or checkpoint keeps the log at over twice its retention size", "pinned_offset",
          "bytes", "retention_bytes");
inline constexpr auto log_full =
    event("log_full", LogLevel::warn, "an append was refused at the log's size limit",
          "start_offset", "log_bytes_max");
inline constexpr auto suffix_truncated =
    event("suffix_truncated", LogLevel::info, "truncate_suffix removed the newest records",
          "old_end_offset", "end_offset", "segments");
inline constexpr auto replica_rewritten =
    event("replica_rewritten", LogLevel::info, "replication removed or replaced records", "why",
          "start_offset", "end_offset");
inline constexpr auto records_skipped =
    event("records_skipped", LogLevel::warn,
          "a replica skipped records that its source had deleted, and received no checkpoint",
          "begin_offset", "end_offset");
inline constexpr auto checkpoint_stored =
    event("checkpoint_stored", LogLevel::info, "a checkpoint is complete and durable", "offset",
          "bytes", "took_seconds");
inline constexpr auto checkpoint_received =
    event("checkpoint_received", LogLevel::info, "a replica installed another replica's checkpoint",
          "offset", "bytes");
inline constexpr auto checkpoint_damaged =
    event("checkpoint_damaged", LogLevel::error, "the checkpoint is missing or unreadable", "file",
          "category", "code", "error");
inline constexpr auto subscription_failed =
    event("subscription_failed", LogLevel::error,
          "a subscription or replay has ended: its handler threw, or reading or restoring failed",
          "next_offset", "category", "code", "error");
inline constexpr auto clock_skew =
    event("clock_skew", LogLevel::warn,
          "the log's append time is ahead of the clock: the clock was ahead, or is behind now",
          "ahead_seconds");
inline constexpr auto clock_jumped =
    event("clock_jumped", LogLevel::warn,
          "the system's clock was set; expiry ignores a jump forward for an hour", "by_seconds");
inline constexpr auto unsafe_file_system = event(
    "unsafe_file_system", LogLevel::warn,
    "the guarantees do not hold on this file system; use XFS, or ext4 with a journal", "what");
inline constexpr auto sigbus_handler_replaced =
    event("sigbus_handler_replaced", LogLevel::warn,
          "a failing disk can now end the process; call restore_sigbus_handler", "by");
inline constexpr auto compacted =
    event("compacted", LogLevel::info, "compaction removed superseded records", "cleaned_offset",
          "records_removed", "tombstones_removed", "bytes_before", "bytes_after", "segments_before",
          "segments_after", "took_seconds");
inline constexpr auto compaction_failed =
    event("compaction_failed", LogLevel::warn, "a background pass failed and will be retried",
          "category", "code", "error");
inline constexpr auto no_space =
    event("no_space", LogLevel::warn,
          "the disk is full: an append was refused, or the next segment could not be prepared",
          "category", "code", "error");
inline constexpr auto background_failed =
    event("background_failed", LogLevel::warn,
          "background maintenance failed and will be retried; appends may fail soon", "category",
          "code", "error");
inline constexpr auto journal_keeps_records =
    event("journal_keeps_records", LogLevel::warn,
          "a journal has records of a log that was moved, deleted or recovered without it", "path");
inline constexpr auto journal_direct_io =
    event("journal_direct_io", LogLevel::info,
          "whether a journal writes with direct I/O: on, off or unavailable", "state");
inline constexpr auto failed =
    event("failed", LogLevel::error, "the log accepts no appends until it is reopened", "category",
          "code", "error");
inline constexpr auto closed = event(
    "closed", LogLevel::info, "the log was closed, and all records are durable", "end_offset");
inline constexpr auto close_failed =
    event("close_failed", LogLevel::error, "closing did not make all records durable", "category",
          "code", "error");
inline constexpr auto snapshot_taken = event(
    "snapshot_taken", LogLevel::info, "a backup is complete and durable", "to", "begin_offset",
    "end_offset", "segments", "shared", "bytes", "bytes_copied", "took_seconds");
inline constexpr auto snapshot_failed =
    event("snapshot_failed", LogLevel::error, "a backup failed", "to", "category", "code", "error");
inline constexpr auto restored =
    event("restored", LogLevel::info, "a backup was restored and verified", "backup",
          "begin_offset", "end_offset", "segments", "bytes", "took_seconds");
inline constexpr auto restore_failed = event("restore_failed", LogLevel::error, "a restore failed",
                                             "backup", "category", "code", "error");

}  // namespace varve::inline v0::detail::events
