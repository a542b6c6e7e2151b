#include "varve/detail/state/events.hpp"
#include "varve/logger.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

template <std::size_t N>
constexpr EventInfo info(const events::Event<N>& event) {
  return {event.name, event.level, event.help, event.fields};
}

namespace all = events;

constexpr EventInfo all_events[] = {
    info(all::opened),
    info(all::open_failed),
    info(all::recovered),
    info(all::torn_tail),
    info(all::records_lost),
    info(all::manifest_repaired),
    info(all::unknown_file),
    info(all::setting_removed),
    info(all::synced),
    info(all::segment_rolled),
    info(all::segment_removed),
    info(all::records_forgotten),
    info(all::retention_held),
    info(all::retention_exceeded),
    info(all::log_full),
    info(all::suffix_truncated),
    info(all::replica_rewritten),
    info(all::records_skipped),
    info(all::checkpoint_stored),
    info(all::checkpoint_received),
    info(all::checkpoint_damaged),
    info(all::subscription_failed),
    info(all::clock_skew),
    info(all::clock_jumped),
    info(all::unsafe_file_system),
    info(all::sigbus_handler_replaced),
    info(all::compacted),
    info(all::compaction_failed),
    info(all::no_space),
    info(all::background_failed),
    info(all::journal_keeps_records),
    info(all::journal_direct_io),
    info(all::failed),
    info(all::closed),
    info(all::close_failed),
    info(all::snapshot_taken),
    info(all::snapshot_failed),
    info(all::restored),
    info(all::restore_failed),
};

}  // namespace
}  // namespace detail

std::string_view to_text(LogLevel level) noexcept {
  switch (level) {
    case LogLevel::debug:
      return "debug";
    case LogLevel::info:
      return "info";
    case LogLevel::warn:
      return "warn";
    default:
      return "error";
  }
}

std::span<const EventInfo> event_table() noexcept { return detail::all_events; }

}  // namespace varve::inline v0
