#include "stream/tiering/fingerprints.hpp"

#include <algorithm>

#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::uint64_t hash_of_key(const tier::ArchivedSegment& segment) {
  return detail::checksum(bytes(segment.key));
}

bool ends_before(const Fingerprint& one, Offset offset) { return one.offsets.end < offset; }

}  // namespace

Result<Fingerprints> Fingerprints::list(tier::ObjectStore& store, const std::string& folder,
                                        const std::stop_token& stop) {
  Fingerprints found;
  const std::string prefix = archive_prefix(folder) + "check_";
  VARVE_TRY_ASSIGN(const auto objects, store.list(prefix, stop));
  for (const tier::ObjectInfo& object : objects) {
    const auto n = parse_hex_fields(std::string_view(object.key).substr(prefix.size()), '_');
    if (n.size() == 1) found.origins_.push_back(n[0]);
    if (n.size() == 5) found.all_.push_back({n[2], {{n[1]}, {n[0]}}, n[3], n[4]});
  }
  return found;
}

bool Fingerprints::accepts_origin(std::uint64_t origin) const {
  return origin == 0 || origins_.empty() || std::ranges::count(origins_, origin) != 0;
}

std::optional<std::uint64_t> Fingerprints::digest(const tier::ArchivedSegment& segment) const {
  for (auto one = std::lower_bound(all_.begin(), all_.end(), segment.offsets.end, ends_before);
       one != all_.end() && one->offsets.end == segment.offsets.end; ++one)
    if (one->object == hash_of_key(segment)) return one->digest;
  return std::nullopt;
}

}  // namespace varve::inline v0::stream
