#include "stream/tiering/legacy/fingerprints.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// For followers that keep more on their disks than the leader does.
constexpr std::ptrdiff_t old_fingerprints_kept = 32;

std::uint64_t hash_of_key(const tier::ArchivedSegment& segment) {
  return detail::checksum(bytes(segment.key));
}

bool ends_before(const Fingerprint& one, Offset offset) { return one.offsets.end < offset; }

}  // namespace

Result<Fingerprints> Fingerprints::list(tier::ObjectStore& store, const std::string& folder,
                                        std::stop_token stop) {
  Fingerprints found(store, archive_prefix(folder) + "check_", std::move(stop));
  VARVE_TRY_ASSIGN(const auto objects, store.list(found.prefix_, found.stop_));
  for (const tier::ObjectInfo& object : objects) {
    const auto n = parse_hex_fields(std::string_view(object.key).substr(found.prefix_.size()), '_');
    if (n.size() == 1) found.origins_.push_back(n[0]);
    if (n.size() == 5) found.all_.push_back({n[2], {{n[1]}, {n[0]}}, n[3], n[4]});
  }
  return found;
}

// The end comes first, so that a listing is in that order.
std::string Fingerprints::key_of(const Fingerprint& one) const {
  return fmt::format("{}{:016x}_{:016x}_{:016x}_{:016x}_{:016x}", prefix_, one.offsets.end.value,
                     one.offsets.begin.value, one.history, one.object, one.digest);
}

bool Fingerprints::accepts_origin(std::uint64_t origin) const {
  return origin == 0 || origins_.empty() || std::ranges::count(origins_, origin) != 0;
}

Result<void> Fingerprints::add_origin(std::uint64_t origin) {
  VARVE_TRY(store_->put(fmt::format("{}{:016x}", prefix_, origin), tier::Body(), stop_));
  origins_.push_back(origin);
  return {};
}

Offset Fingerprints::end_of(std::uint64_t history) const {
  const auto last = std::find_if(all_.rbegin(), all_.rend(),
                                 [&](const Fingerprint& one) { return one.history == history; });
  return last == all_.rend() ? Offset{} : last->offsets.end;
}

std::optional<std::uint64_t> Fingerprints::digest(const tier::ArchivedSegment& segment) const {
  for (auto one = std::lower_bound(all_.begin(), all_.end(), segment.offsets.end, ends_before);
       one != all_.end() && one->offsets.end == segment.offsets.end; ++one)
    if (one->object == hash_of_key(segment)) return one->digest;
  return std::nullopt;
}

Result<void> Fingerprints::add(std::uint64_t history, const tier::ArchivedSegment& segment,
                               std::uint64_t digest) {
  const Fingerprint added{history, segment.offsets, hash_of_key(segment), digest};
  VARVE_TRY(store_->put(key_of(added), tier::Body(), stop_));
  all_.insert(std::lower_bound(all_.begin(), all_.end(), added.offsets.end, ends_before), added);
  return {};
}

std::vector<std::string> Fingerprints::keys_before(Offset offset) const {
  std::vector<std::string> keys;
  for (auto one = all_.begin(); all_.end() - one > old_fingerprints_kept &&
                                (one + old_fingerprints_kept)->offsets.end <= offset;
       ++one)
    keys.push_back(key_of(*one));
  return keys;
}

}  // namespace varve::inline v0::stream
