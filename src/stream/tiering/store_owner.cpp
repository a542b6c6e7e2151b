#include "stream/tiering/store_owner.hpp"

#include <algorithm>
#include <charconv>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/tiering/sign_of_life.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/tiering.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* owner_object = "broker";
constexpr std::string_view owner_magic = "VARVEBRK";

std::string with_checksum(std::string_view value) {
  return WireWriter()
      .raw(value)
      .i64(static_cast<std::int64_t>(detail::checksum(bytes(value))))
      .take();
}

std::optional<Uuid> parse_claim(std::string_view text) {
  Uuid id{};
  if (text.size() != 2 * id.size()) return std::nullopt;
  for (std::uint8_t& byte : id) {
    const char* const end = text.data() + 2;
    if (std::from_chars(text.data(), end, byte, 16).ptr != end) return std::nullopt;
    text.remove_prefix(2);
  }
  return id;
}

}  // namespace

Error newer_object(const tier::ObjectStore& store, std::string_view key) {
  return {varve::Errc::unsupported_format,
          fmt::format("{}/{} has an unknown format; upgrade varve", store.describe(), key)};
}

Result<std::optional<std::string>> read_checked_object(tier::ObjectStore& store,
                                                       const std::string& key,
                                                       std::string_view magic,
                                                       const std::stop_token& stop) {
  const auto object = store.get_text(key, 1 << 20, stop);
  if (!object && detail::is_missing(object.error())) return std::optional<std::string>();
  if (!object) return object.error();
  const std::string value = object->substr(0, std::max<std::size_t>(object->size(), 8) - 8);
  if (!value.starts_with(magic) || with_checksum(value) != *object)
    return Error(varve::Errc::corrupt, fmt::format("{}/{} is damaged", store.describe(), key));
  return std::optional(value.substr(magic.size()));
}

Result<void> write_checked_object(tier::ObjectStore& store, const std::string& key,
                                  std::string_view magic, std::string_view value,
                                  const std::stop_token& stop) {
  const std::string object = with_checksum(std::string(magic).append(value));
  return store.put(key, tier::Body(bytes(object)), stop);
}

Result<std::optional<StoreOwner>> StoreOwner::read(tier::ObjectStore& store,
                                                   const std::stop_token& stop) {
  VARVE_TRY_ASSIGN(const auto value, read_checked_object(store, owner_object, owner_magic, stop));
  if (!value) return std::optional<StoreOwner>();
  WireReader in = WireReader::versioned(*value);
  const StoreOwner owner{in.uuid(), in.i32()};
  if (!in.done() || owner.rebuilds < 0 || owner.rebuilds >= 1 << 20)
    return newer_object(store, owner_object);
  return std::optional(owner);
}

Result<void> StoreOwner::write(tier::ObjectStore& store, const std::stop_token& stop) const {
  const std::string value =
      WireWriter::versioned().uuid(id).i32(static_cast<std::int32_t>(rebuilds)).take();
  return write_checked_object(store, owner_object, owner_magic, value, stop);
}

bool StoreOwner::is_related_to(const Uuid& other) const {
  return std::equal(id.begin(), id.begin() + lineage_bytes, other.begin());
}

std::string claim_text(const Uuid& id) {
  std::string digits;
  for (const std::uint8_t byte : id) digits += fmt::format("{:02x}", byte);
  return digits;
}

namespace {

enum class Claim : std::uint8_t { checked, forced };

Result<StoreOwner> plan_claim(tier::ObjectStore& store, std::string_view claim_id, EmptyStore empty,
                              Claim how) {
  const auto refuse = [](std::string why) {
    return Error(varve::Errc::invalid_argument, std::move(why));
  };
  const auto id = parse_claim(claim_id);
  if (!id)
    return refuse(
        "a claim ID has 32 hexadecimal digits; copy it from the broker's event tier_unclaimed");
  VARVE_TRY_ASSIGN(const auto owner, StoreOwner::read(store, {}));
  if (!owner && empty == EmptyStore::refuse) {
    return refuse(store.describe() +
                  " holds no broker's objects; check the URL, or add --empty "
                  "(EmptyStore::accept) to continue without the archived records");
  }
  if (owner && !owner->is_related_to(*id))
    return refuse(
        store.describe() +
        " belongs to another broker than the one that was restored; check the URL and the ID");
  if (how == Claim::checked && owner && owner->id != *id) {
    VARVE_TRY(refuse_running_owner(store, "a claim would let the copy delete its records",
                                   "A rehearsal needs no claim. Otherwise make sure that the owner "
                                   "has stopped; --force (force_claim) skips this check"));
  }
  return StoreOwner{*id, owner ? owner->rebuilds : 0};
}

}  // namespace

Result<void> check_claim(tier::ObjectStore& store, std::string_view claim_id, EmptyStore empty) {
  VARVE_TRY(plan_claim(store, claim_id, empty, Claim::checked));
  return {};
}

Result<void> claim_store(tier::ObjectStore& store, std::string_view claim_id, EmptyStore empty) {
  VARVE_TRY_ASSIGN(const StoreOwner owner, plan_claim(store, claim_id, empty, Claim::checked));
  return owner.write(store, {});
}

Result<void> check_forced_claim(tier::ObjectStore& store, std::string_view claim_id,
                                EmptyStore empty) {
  VARVE_TRY(plan_claim(store, claim_id, empty, Claim::forced));
  return {};
}

Result<void> force_claim(tier::ObjectStore& store, std::string_view claim_id, EmptyStore empty) {
  VARVE_TRY_ASSIGN(const StoreOwner owner, plan_claim(store, claim_id, empty, Claim::forced));
  return owner.write(store, {});
}

}  // namespace varve::inline v0::stream
