// Whether a node can do its work. docs/operations/health.md describes each state.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "stream/api/finding.hpp"

namespace varve::inline v0::stream {

// Add values at the end: the number is on the wire.
enum class Health : std::uint8_t {
  up,
  down,
  disk_failed,
  disk_hung,
  cut_off,
  no_majority,
  disk_full,
  disk_slow,
  catching_up
};

inline constexpr std::array<std::string_view, 9> health_names{
    "up",          "down",      "disk-failed", "disk-hung",  "cut-off",
    "no-majority", "disk-full", "disk-slow",   "catching-up"};

constexpr std::string_view to_text(Health health) {
  return health_names.at(static_cast<std::size_t>(health));
}

// The other nodes treat it as down.
constexpr bool has_dead_disk(Health health) {
  return health == Health::disk_failed || health == Health::disk_hung;
}

// It hands over leadership, and is the last choice for new replicas.
constexpr bool sheds_work(Health health) {
  return has_dead_disk(health) || health == Health::disk_full || health == Health::disk_slow;
}

// Of the device that holds a node's directory; -1 if unknown.
struct DiskSpace {
  std::int64_t total_bytes = -1;
  std::int64_t usable_bytes = -1;

  void fields(auto& io) { io(total_bytes, usable_bytes); }
};

struct NodeCondition {
  Health health = Health::up;
  std::string reason{};        // for people; empty while it is up
  std::int64_t sync_us = -1;   // -1: not measured
  bool is_behind = false;      // it is catching up, whatever else `health` says; known only locally
  std::int64_t clock_ms = -1;  // its own wall clock when it reported; -1: unknown
  std::int64_t clock_skew_ms = 0;  // how far that is ahead of the cluster's time
  // fields() leaves out the following.
  bool is_opening = false;  // it has replicas left to open
  Findings findings{};      // of its parts
  DiskSpace space{};        // within DiskLimits; see DiskBudget::space()

  // A full or slow node still serves reads, and forwards writes.
  bool passes_probes() const {
    return !is_behind &&
           (health == Health::up || health == Health::disk_full || health == Health::disk_slow);
  }
  void fields(auto& io) { io(health, reason, sync_us, clock_ms, clock_skew_ms); }
};

}  // namespace varve::inline v0::stream
