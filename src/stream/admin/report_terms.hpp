// What the reports of topics and groups share.
//
// A report takes two steps. measure_*() asks the leaders and the coordinator. report_*() turns the
// result into what one caller may see, on that caller's thread. Every interface prints the report.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

namespace varve::inline v0::stream {

enum class Sight : std::uint8_t { topic, topic_settings, group, all_group_names };

// Whether the caller of a report may see that of the topic or group with the name.
using Viewer = std::function<bool(Sight, std::string_view name)>;

// The partitions whose leaders are asked. The others count as offline.
enum class Reach : std::uint8_t {
  none,
  led,  // those that have a leader now
  all,  // a cluster waits a few seconds for an election
};

// A sum of which some parts may be unknown or hidden.
struct Total {
  std::int64_t known = 0;
  bool is_partial = false;

  // A negative part is unknown.
  void add(std::int64_t part) {
    is_partial = is_partial || part < 0;
    if (part > 0) known += part;
  }
  // What tools show: a lower bound while it is partial, but never a zero that may be wrong.
  std::optional<std::int64_t> shown() const {
    return is_partial && known == 0 ? std::nullopt : std::optional(known);
  }
};

}  // namespace varve::inline v0::stream
