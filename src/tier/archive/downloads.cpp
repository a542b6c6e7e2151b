#include "tier/archive/downloads.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "tier/store/text.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/memory_storage.hpp"

namespace varve::inline v0::tier {
namespace {

constexpr auto recent = std::chrono::seconds(5);
constexpr std::size_t entries_max = 256;  // each has a descriptor or reserved address space
constexpr std::size_t waiters_max = 4096;

Result<std::unique_ptr<StorageFile>> open_nameless(StorageBackend& storage) {
  const std::string name = fmt::format("download-{:016x}", random_number());
  VARVE_TRY_ASSIGN(auto file, storage.open(name, OpenMode::create));
  VARVE_TRY(storage.remove(name));
  return file;
}

Result<void> download_into(const Download& download, StorageFile& file,
                           const std::stop_token& stop) {
  const std::uint64_t expected = download.segment.bytes;
  const Error wrong_size(Errc::corrupt, "its size is not the one that was uploaded");
  if (expected == 0 || expected > object_bytes_max) return wrong_size;
  const Sink sink = [&](std::uint64_t position, Bytes piece) -> Result<void> {
    if (position + piece.size() > expected) return wrong_size;
    return file.write_at({position}, piece);
  };
  const auto size = download.store->get(download.segment.key, sink, stop);
  if (!size && detail::is_missing(size.error())) return Error(Errc::corrupt, "it is missing");
  if (!size) return size.error();
  if (*size != expected) return wrong_size;
  return file.resize(expected);
}

thread_local const Downloads* downloads_here = nullptr;

}  // namespace

Cache::Cache(CacheOptions options) {
  if (!options.storage) options.storage = make_memory_storage();
  downloads_ = std::make_unique<Downloads>(std::move(options));
}
// Elsewhere it waits: a broker relies on no `ready` running after this.
Cache::~Cache() {
  if (downloads_here == downloads_.get()) detail::dispose_later(downloads_);
}
CacheStatistics Cache::statistics() const { return downloads_->statistics(); }

Downloads::Downloads(CacheOptions options) : options_(std::move(options)) {}

Downloads::~Downloads() {
  stop_.request_stop();
  workers_.clear();
}

CacheStatistics Downloads::statistics() const {
  const std::lock_guard lock(mutex_);
  return statistics_;
}

Result<Loaded> Downloads::load(const Download& download, const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const auto place = entries_.find({download.store.get(), download.segment.key});
  if (place != entries_.end() && place->second->failed()) drop(place);
  const auto entry = admit(download, Need::now);
  if (!entry->started) run(*entry, lock, stop);
  if (!changed_.wait(lock, stop, [&] { return entry->result.has_value(); })) return cancelled();
  return *entry->result;
}

Result<Loaded> Downloads::try_load(const Download& download, std::function<void()> ready) {
  const std::lock_guard lock(mutex_);
  const auto place = entries_.find({download.store.get(), download.segment.key});
  if (place != entries_.end() && place->second->failed()) {
    // The error is returned once; the next call downloads again.
    const auto entry = place->second;
    drop(place);
    if (Clock::now() < entry->keep_until) return *entry->result;
  }
  const auto entry = admit(download, Need::soon);
  if (!entry) {
    ++statistics_.deferred;
    contended_until_ = Clock::now() + recent;
    return Loaded();
  }
  if (entry->result) return *entry->result;
  if (ready && entry->waiters.size() < waiters_max) entry->waiters.push_back(std::move(ready));
  if (!entry->started) {
    std::erase(queue_, entry);
    queue_.push_front(entry);
    VARVE_TRY(start_worker());
  }
  return Loaded();
}

void Downloads::read_ahead(const Download& download) {
  const std::lock_guard lock(mutex_);
  if (Clock::now() < contended_until_ ||
      entries_.contains({download.store.get(), download.segment.key}))
    return;
  if (auto entry = admit(download, Need::ahead)) {
    queue_.push_back(std::move(entry));
    (void)start_worker();  // without one, the reader downloads it
  }
}

void Downloads::finished(const ObjectStore& store, const std::string& key) {
  const std::lock_guard lock(mutex_);
  if (const auto place = entries_.find({&store, key}); place != entries_.end())
    place->second->keep_until = std::min(place->second->keep_until, Clock::now());
}

void Downloads::evict(const ObjectStore& store, const std::string& key) {
  const std::lock_guard lock(mutex_);
  const auto place = entries_.find({&store, key});
  if (place != entries_.end() && place->second->result) drop(place);
}

// Finds or adds the entry. Null if there is no room for that need.
std::shared_ptr<Downloads::Entry> Downloads::admit(const Download& download, Need need) {
  const auto now = Clock::now();
  Id id{download.store.get(), download.segment.key};
  if (const auto place = entries_.find(id); place != entries_.end()) {
    place->second->keep_until = now + recent;
    if (place->second->result) ++statistics_.hits;
    return place->second;
  }
  const std::uint64_t bytes = download.segment.bytes;
  std::shared_ptr<Blob> spare;
  while (statistics_.bytes + bytes > options_.bytes || entries_.size() >= entries_max) {
    auto oldest = entries_.end();
    for (auto place = entries_.begin(); place != entries_.end(); ++place) {
      const Entry& entry = *place->second;
      if (!entry.idle() || (need != Need::now && entry.keep_until > now)) continue;
      if (oldest == entries_.end() || entry.keep_until < oldest->second->keep_until) oldest = place;
    }
    if (oldest == entries_.end()) {
      if (need == Need::now || (need == Need::soon && statistics_.bytes == 0)) break;
      return nullptr;
    }
    spare = drop(oldest);
  }
  auto entry = std::make_shared<Entry>(Entry{download, now + recent});
  // Overwriting an evicted object saves allocating its pages again.
  if (spare.use_count() == 1) entry->blob = std::move(spare);
  entries_.emplace(std::move(id), entry);
  statistics_.bytes += bytes;
  return entry;
}

std::shared_ptr<Blob> Downloads::drop(Entries::iterator place) {
  Entry& entry = *place->second;
  if (!entry.failed()) statistics_.bytes -= entry.download.segment.bytes;
  auto blob = std::move(entry.blob);
  entries_.erase(place);
  return blob;
}

Result<void> Downloads::start_worker() {
  changed_.notify_all();
  if (queue_.size() <= idle_workers_ || workers_.size() >= std::max(options_.threads, 1u))
    return {};
  auto worker = detail::ServiceThread::start("varve-download", [this] { work(); });
  if (!worker) return workers_.empty() ? worker.error() : Result<void>();
  workers_.push_back(*std::move(worker));
  return {};
}

void Downloads::work() {
  downloads_here = this;
  const std::stop_token stop = stop_.get_token();
  std::unique_lock lock(mutex_);
  for (;;) {
    ++idle_workers_;
    changed_.wait(lock, stop, [&] { return !queue_.empty(); });
    --idle_workers_;
    if (stop.stop_requested()) return;
    const auto entry = queue_.front();
    run(*entry, lock, stop);
  }
}

void Downloads::run(Entry& entry, std::unique_lock<std::mutex>& lock, const std::stop_token& stop) {
  entry.started = true;
  std::erase_if(queue_, [&](const auto& queued) { return queued.get() == &entry; });
  lock.unlock();
  Result<Loaded> result = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)detail::guarded([&] { result = fetch(entry, stop); });
  if (!result) entry.blob.reset();
  lock.lock();
  const std::uint64_t bytes = entry.download.segment.bytes;
  if (result) {
    ++statistics_.downloads;
    statistics_.downloaded_bytes += bytes;
  } else {
    ++statistics_.download_errors;
    statistics_.bytes -= bytes;
  }
  entry.result = std::move(result);
  entry.keep_until = Clock::now() + recent;
  auto waiters = std::move(entry.waiters);
  changed_.notify_all();
  lock.unlock();
  for (const auto& ready : waiters) (void)detail::guarded(ready);
  waiters.clear();  // they may own readers, which take the lock
  lock.lock();
}

Result<Loaded> Downloads::fetch(Entry& entry, const std::stop_token& stop) const {
  const Download& download = entry.download;
  if (!entry.blob) {
    entry.blob = std::make_shared<Blob>();
    VARVE_TRY_ASSIGN(entry.blob->file, open_nameless(*options_.storage));
  }
  Blob& blob = *entry.blob;
  blob.mapping.reset();
  VARVE_TRY(download_into(download, *blob.file, stop));
  const auto size = static_cast<std::size_t>(download.segment.bytes);
  VARVE_TRY_ASSIGN(blob.mapping, blob.file->map(size, MapMode::read));
  VARVE_TRY_ASSIGN(ObjectHeader header,
                   decode_header({blob.mapping->data(), size}, download.segment.key));
  auto files = make_packed_storage(download.store->describe() + "/" + download.segment.key,
                                   entry.blob, std::move(header.files));
  Options options;
  options.access = Access::read_only;
  options.background = Background::manual;
  options.codecs = download.codecs;
  options.cipher = download.cipher;
  auto log = Log::open(files, std::move(options));
  if (!log)
    return log.error() == Errc::not_a_log ? Error(Errc::corrupt, "it has no manifest")
                                          : log.error();
  if (OffsetRange{log->start_offset(), log->end_offset()} != header.offsets)
    return Error(Errc::corrupt, "its manifest has other offsets than its key");
  return std::make_shared<const LoadedSegment>(LoadedSegment{
      download.segment, std::move(header.attachment), std::move(files), *std::move(log)});
}

}  // namespace varve::inline v0::tier
