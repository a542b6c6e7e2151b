#include "positions.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "report.hpp"

namespace varve::cli {

Result<PartitionRanges> ranges_of(const Client& client, const PartitionOffsets& partitions) {
  Result<PartitionOffsets> start = client.offsets_at(partitions, RD_KAFKA_OFFSET_BEGINNING);
  if (!start) return start.error();
  Result<PartitionOffsets> end = client.offsets_at(partitions, RD_KAFKA_OFFSET_END);
  if (!end) return end.error();
  return PartitionRanges{*std::move(start), *std::move(end)};
}

Result<PartitionOffsets> resolve_place(const Client& client, const PartitionRanges& ranges,
                                       const Place& place) {
  if (std::holds_alternative<Start>(place)) return ranges.start;
  if (const auto* time = std::get_if<Timestamp>(&place)) {
    // Negative times have special meanings in the protocol.
    auto found =
        client.offsets_at(ranges.end, std::max<std::int64_t>(time->time_since_epoch().count(), 0));
    if (!found) return found;
    for (auto& [id, offset] : *found)
      if (offset < 0) offset = ranges.end.at(id);
    return found;
  }
  const auto to_signed = [](std::uint64_t value) {
    return static_cast<std::int64_t>(std::min<std::uint64_t>(value, INT64_MAX));
  };
  PartitionOffsets offsets = ranges.end;
  for (auto& [id, offset] : offsets) {
    if (const auto* last = std::get_if<Last>(&place))
      offset = std::max(ranges.start.at(id), offset - to_signed(last->records));
    if (const auto* given = std::get_if<Offset>(&place)) offset = to_signed(given->value);
  }
  return offsets;
}

Result<PartitionOffsets> resolve_place_within(const Client& client, const PartitionRanges& ranges,
                                              const Place& place, std::string_view flag) {
  Result<PartitionOffsets> offsets = resolve_place(client, ranges, place);
  if (!offsets || !std::holds_alternative<Offset>(place)) return offsets;
  for (const auto& [id, offset] : *offsets)
    if (offset < ranges.start.at(id) || offset > ranges.end.at(id))
      return broker_error(fmt::format(
          "{} {}: partition {} of {} has offsets [{}, {}); give another offset or --partition",
          flag, offset, id.partition, id.topic, ranges.start.at(id), ranges.end.at(id)));
  return offsets;
}

Flag add_partition_flag(Command& command, std::optional<std::int32_t>& partition,
                        const std::string& help) {
  const auto parse = [](std::string_view text) {
    return parse_count(text, 0, INT32_MAX).transform([](std::uint64_t index) {
      return static_cast<std::int32_t>(index);
    });
  };
  return command.option("-p,--partition", "N", partition, parse, help);
}

Command::Setter append_to(std::vector<std::string>& values) {
  return [&values](const std::string& text) -> Result<void> {
    if (std::find(values.begin(), values.end(), text) == values.end()) values.push_back(text);
    return {};
  };
}

}  // namespace varve::cli
