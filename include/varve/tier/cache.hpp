// Cache: downloaded segments, shared by any number of archives.
#pragma once

#include <cstdint>
#include <memory>

#include "varve/export.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::tier {

class Downloads;

struct CacheOptions {
  // The limit for all cached objects. Objects that are being read count, but are never evicted, so
  // each blocking reader can exceed the limit by one object.
  std::uint64_t bytes = 128u << 20;

  // Where to keep them, such as open_file_storage(); null: in memory. Files are deleted as soon as
  // they are open, so a crash leaves no data behind and processes can share a directory.
  std::shared_ptr<StorageBackend> storage{};

  std::uint32_t threads = 4;  // for read-ahead, started on demand; at least 1
};

struct CacheStatistics {
  std::uint64_t bytes = 0;  // held now, including downloads in progress
  std::uint64_t hits = 0;
  std::uint64_t downloads = 0;
  std::uint64_t downloaded_bytes = 0;
  std::uint64_t download_errors = 0;
  std::uint64_t deferred = 0;  // Archive::try_load() calls that found the cache full
};

// Any thread. Destroying it cancels its downloads.
class VARVE_EXPORT Cache {
 public:
  explicit Cache(CacheOptions options = {});
  Cache(const Cache&) = delete;
  Cache& operator=(const Cache&) = delete;
  ~Cache();

  CacheStatistics statistics() const;

  // For Archive. Downloads is not part of the public interface.
  Downloads& downloads() const noexcept { return *downloads_; }

 private:
  std::unique_ptr<Downloads> downloads_;
};

}  // namespace varve::inline v0::tier
