// Downloads: the inside of a Cache.
#pragma once

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "tier/archive/packed_storage.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/tier/archive.hpp"

namespace varve::inline v0::tier {

using Loaded = std::shared_ptr<const LoadedSegment>;

// An object and the means to open it.
struct Download {
  std::shared_ptr<ObjectStore> store;
  ArchivedSegment segment;
  std::vector<std::shared_ptr<const Codec>> codecs;
  std::shared_ptr<const Cipher> cipher;
};

// Any thread. An object that was used recently is not evicted for a background download: readers
// that take turns would otherwise download each object many times.
class Downloads {
 public:
  explicit Downloads(CacheOptions options);
  Downloads(const Downloads&) = delete;
  Downloads& operator=(const Downloads&) = delete;
  ~Downloads();

  Result<Loaded> load(const Download& download, const std::stop_token& stop);
  Result<Loaded> try_load(const Download& download, std::function<void()> ready);
  void read_ahead(const Download& download);

  // A reader has moved past the object, so its space may be reused.
  void finished(const ObjectStore& store, const std::string& key);
  void evict(const ObjectStore& store, const std::string& key);

  CacheStatistics statistics() const;

 private:
  using Clock = std::chrono::steady_clock;
  using Id = std::pair<const ObjectStore*, std::string>;
  enum class Need { now, soon, ahead };

  struct Entry {
    Download download;
    Clock::time_point keep_until{};
    bool started = false;
    std::shared_ptr<Blob> blob{};
    std::optional<Result<Loaded>> result{};
    std::vector<std::function<void()>> waiters{};

    bool failed() const { return result && !*result; }
    bool idle() const { return result && (!*result || (**result).use_count() == 1); }
  };
  using Entries = std::map<Id, std::shared_ptr<Entry>>;

  // These run under the mutex.
  std::shared_ptr<Entry> admit(const Download& download, Need need);
  std::shared_ptr<Blob> drop(Entries::iterator place);
  Result<void> start_worker();
  void run(Entry& entry, std::unique_lock<std::mutex>& lock, const std::stop_token& stop);

  Result<Loaded> fetch(Entry& entry, const std::stop_token& stop) const;
  void work();

  const CacheOptions options_;
  std::stop_source stop_;
  mutable std::mutex mutex_;
  std::condition_variable_any changed_;
  Entries entries_;
  std::deque<std::shared_ptr<Entry>> queue_;
  CacheStatistics statistics_;
  Clock::time_point contended_until_;
  std::size_t idle_workers_ = 0;
  std::vector<std::unique_ptr<detail::ServiceThread>> workers_;
};

}  // namespace varve::inline v0::tier
