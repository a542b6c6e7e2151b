// Tiered storage of topics: see docs/broker/tiering.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::tier {
class ObjectStore;
}

namespace varve::inline v0::stream {

struct TierOptions {
  // Where topics with remote.storage.enable keep their segments: see tier::open_store(). It belongs
  // to one broker. Null: no tiering. Needs a build with VARVE_WITH_TIER.
  std::shared_ptr<tier::ObjectStore> store{};

  // Rebuild the topics of a lost broker from the store, and take the store over. The directory must
  // have no topics. No effect once the broker owns the store. Broker::open() first checks that the
  // owner has stopped, as claim_store() does, and otherwise fails with varve::Errc::locked.
  bool restore = false;

  // Disk space in the broker's directory for downloaded segments. Allow three segments for each
  // partition whose history is read at the same time.
  std::uint64_t cache_bytes = std::uint64_t{1} << 30;

  std::uint32_t upload_threads = 2;    // 1 to 64; each holds up to two segments in memory
  std::uint32_t download_threads = 4;  // 1 to 64

  // How often the broker looks for segments to upload or expire. Failed work waits five times this.
  std::chrono::milliseconds interval = std::chrono::seconds(1);

  // With `restore`: skip the check that the owner has stopped, as force_claim() does.
  bool force_restore = false;

  // A disk snapshot of a stopped broker cannot tell that it is a copy. So until a broker has run for
  // this long, it deletes objects only this long after their records. Zero: no delay. At most a year.
  std::chrono::milliseconds deletion_delay = std::chrono::hours(24);
};

// Whether claim_store() takes a store that no broker has used. Archived records cannot be read there.
enum class EmptyStore : std::uint8_t { refuse, accept };

// A restored broker or cluster reads its store, but uploads and deletes nothing. This makes it the
// owner, by the ID from Broker::store_claim_id() or the event tier_unclaimed. It notices within
// TierOptions::interval. Stop the previous owner first: the call watches the store for a sign of it,
// which takes 30 times that owner's interval, from 3 s to 3 minutes. An owner that cannot write to
// the store is not noticed. Blocks; any thread or process.
//
// Errors: varve::Errc::locked (the owner is running), varve::Errc::invalid_argument (a malformed ID,
// or the store is empty or another broker's), and those of the store.
VARVE_EXPORT Result<void> claim_store(tier::ObjectStore& store, std::string_view claim_id,
                                      EmptyStore empty = EmptyStore::refuse);

// Returns the error that claim_store() would find before it writes, and changes nothing. Blocks.
VARVE_EXPORT Result<void> check_claim(tier::ObjectStore& store, std::string_view claim_id,
                                      EmptyStore empty = EmptyStore::refuse);

// As claim_store() and check_claim(), without the wait and even if the owner is running. That owner
// can change the store for another minute, and the new one may delete records that it still serves.
VARVE_EXPORT Result<void> force_claim(tier::ObjectStore& store, std::string_view claim_id,
                                      EmptyStore empty = EmptyStore::refuse);
VARVE_EXPORT Result<void> check_forced_claim(tier::ObjectStore& store, std::string_view claim_id,
                                             EmptyStore empty = EmptyStore::refuse);

// Counters run from the opening of the broker.
struct TierMetrics {
  std::uint64_t uploads = 0;
  std::uint64_t uploaded_bytes = 0;
  std::uint64_t downloads = 0;
  std::uint64_t downloaded_bytes = 0;
  std::uint64_t download_errors = 0;
  std::uint64_t deferred_reads = 0;  // fetches that found the cache full
  std::uint64_t requests = 0;
  std::uint64_t retries = 0;
  std::uint64_t errors = 0;  // failed attempts at background work

  std::uint64_t failing = 0;        // partitions whose last attempt failed, plus 1 for the broker's
  std::uint64_t pending_bytes = 0;  // in sealed segments that are not uploaded yet
  std::uint64_t archived_bytes = 0;
  std::uint64_t cache_bytes = 0;
  std::uint64_t abandoned_bytes = 0;    // in the store, of histories that a restore has left behind
  std::uint64_t undeleted_objects = 0;  // that the store has refused to delete
  std::uint64_t waiting_lookups = 0;    // searches of the archive that wait for a thread
};

// The metrics as varve_tier_*, in Prometheus's text format.
VARVE_EXPORT std::string prometheus_text(const TierMetrics& metrics);

}  // namespace varve::inline v0::stream
