#include "stream/tiering/archive_link.hpp"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "stream/tiering/tier_context.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// The name of this pin is the link. It expires at once, so it holds no records.
constexpr std::string_view link_prefix = "varve.archive.history.";
constexpr PinOptions link_options{.expire_after = Millis(1)};

constexpr std::string_view restore_pin_prefix = "varve.archive.restore.";

std::string restore_pin_name(std::string_view token) {
  return fmt::format("{}{:016x}", restore_pin_prefix, detail::checksum(bytes(token)));
}

std::string link_name(const ArchiveLink& link) {
  if (!link.history) return fmt::format("{}unknown", link_prefix);
  return fmt::format("{}{:016x}.{:016x}", link_prefix, *link.history, link.origin);
}

ArchiveLink parse_link(std::string_view name) {
  const auto numbers = parse_hex_fields(name.substr(link_prefix.size()), '.');
  return numbers.size() == 2 ? ArchiveLink{numbers[0], numbers[1]} : ArchiveLink{std::nullopt};
}

Result<NamedPin> set_pin(Log& log, std::string_view name, Offset offset, PinOptions options) {
  options.this_replica_only = true;  // each replica compares itself with the archive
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

Result<void> confirm_link(Log& log, const ArchiveLink& link, std::string_view restore_token) {
  if (restore_token.empty()) return {};
  VARVE_TRY_ASSIGN(const auto pins, log.pins());
  const std::string name = restore_pin_name(restore_token);
  std::optional<NamedPin> own;
  Timestamp latest{};
  for (const NamedPin& pin : pins) {
    latest = std::max(latest, pin.updated);
    if (pin.name == name)
      own = pin;
    else if (pin.name.starts_with(restore_pin_prefix))
      VARVE_TRY(log.unpin(pin.name));
  }
  // As above, it must hold no records even if the clock stands still.
  if (!own || (own->offset < link.verified && !own->expired_at(latest)))
    VARVE_TRY(set_pin(log, name, link.verified, link_options));
  return {};
}

bool is_link_confirmed(const Log& log, std::string_view restore_token) {
  return restore_token.empty() ||
         log.find_pin(restore_pin_name(restore_token)).value_or(std::nullopt).has_value();
}

}  // namespace varve::inline v0::stream
