// What an Archive shares with its copies and its readers.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "tier/archive/catalog.hpp"
#include "tier/archive/downloads.hpp"
#include "varve/detail/base/process.hpp"

namespace varve::inline v0::tier {

struct ArchiveState {
  ArchiveState() { detail::watch_forks(); }

  const std::uint32_t process = detail::process_generation();
  std::shared_ptr<ObjectStore> store;
  ArchiveOptions options;  // `prefix` is empty or ends with a slash

  // Held by whoever changes the catalog, also during requests. Reading never waits for it.
  std::mutex writer_mutex{};
  std::mutex push_mutex{};  // before `writer_mutex`
  mutable std::mutex mutex{};
  Catalog catalog{};
  std::optional<std::uint64_t> history{};  // under `writer_mutex`; fixed by the first listing
  bool cipher_checked = false;             // under `push_mutex`: Archive::check_keys() has passed

  template <class Use>
  auto with_catalog(Use use) {
    const std::lock_guard lock(mutex);
    return use(catalog);
  }

  std::string describe() const;
  Downloads& downloads() const { return options.cache->downloads(); }

  // Writes the start marker, unless one at or after `start` exists.
  Result<void> mark_start(Offset start);

  // Errc::invalid_argument unless the catalog has that history.
  Result<void> check_history(std::uint64_t id) const;

  // Errc::corrupt for offsets that no object holds.
  Error gap_error(OffsetRange offsets) const;
};

// Checks that the segments of `log` may be added, and lists its keys. Under `push_mutex`.
Result<void> admit_keys(const Archive& archive, ArchiveState& state, const Log& log);

}  // namespace varve::inline v0::tier
