#include "stream/tiering/archive_link.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "stream/tiering/tier_context.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// The name of this pin is the link. It expires at once, so it holds no records.
constexpr std::string_view link_prefix = "varve.archive.history.";
constexpr PinOptions link_options{.expire_after = Millis(1)};

std::string link_name(const ArchiveLink& link) {
  if (!link.history) return fmt::format("{}unknown", link_prefix);
  return fmt::format("{}{:016x}.{:016x}", link_prefix, *link.history, link.origin);
}

ArchiveLink parse_link(std::string_view name) {
  const auto numbers = parse_hex_fields(name.substr(link_prefix.size()), '.');
  return numbers.size() == 2 ? ArchiveLink{numbers[0], numbers[1]} : ArchiveLink{std::nullopt};
}

Result<NamedPin> set_pin(Log& log, std::string_view name, Offset offset,
                         const PinOptions& options) {
  for (;;) {
    const Offset start = log.start_offset();
    auto pin = log.pin(name, std::max(offset, start), options);
    if (pin || log.start_offset() == start) return pin;  // otherwise retention was faster
  }
}

}  // namespace

Result<std::optional<ArchiveLink>> read_link(const Log& log) {
  VARVE_TRY_ASSIGN(const auto pins, log.pins());
  ArchiveLink link;
  std::optional<Offset> verified;
  for (const NamedPin& pin : pins) {
    if (pin.name == tier::default_pin_name) verified = pin.offset;
    if (pin.name.starts_with(link_prefix)) link = parse_link(pin.name);
  }
  if (!verified) return std::optional<ArchiveLink>();
  link.verified = *verified;
  return std::optional(link);
}

// While two names exist, the offset is one that holds for both.
Result<void> store_link(Log& log, const ArchiveLink& link) {
  VARVE_TRY_ASSIGN(const auto pins, log.pins());
  const Offset wanted = std::max(link.verified, log.start_offset());
  const std::string name = link_name(link);
  std::optional<Offset> verified;
  std::optional<NamedPin> named;
  std::vector<std::string> outdated;
  for (const NamedPin& pin : pins) {
    if (pin.name == tier::default_pin_name) verified = pin.offset;
    if (pin.name == name) named = pin;
    if (pin.name.starts_with(link_prefix) && pin.name != name) outdated.push_back(pin.name);
  }
  if (verified > wanted) VARVE_TRY(set_pin(log, tier::default_pin_name, wanted, {}));
  const bool implied = outdated.empty() && link.history == 0u && link.origin == 0;
  if (!named && !implied) {
    VARVE_TRY_ASSIGN(named, set_pin(log, name, wanted, link_options));
  }
  for (const std::string& old : outdated) VARVE_TRY(log.unpin(old));
  if (verified >= wanted) return {};
  VARVE_TRY_ASSIGN(const NamedPin moved, set_pin(log, tier::default_pin_name, wanted, {}));
  // The clock may stand still or have been set back.
  if (named && named->offset < wanted && !named->expired_at(moved.updated))
    VARVE_TRY(set_pin(log, name, wanted, link_options));
  return {};
}

}  // namespace varve::inline v0::stream
