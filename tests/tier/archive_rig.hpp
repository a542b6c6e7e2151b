// A small log, and stores in memory that can fail, for the tests of archives.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>

#include "store_contract.hpp"
#include "tier/store/directory_store.hpp"
#include "varve/memory_storage.hpp"
#include "varve/tier/archive.hpp"

namespace varve::test {

// The directory store, on one folder.
inline std::shared_ptr<tier::ObjectStore> store_on(std::shared_ptr<StorageBackend> folder) {
  return tier::make_folder_store(
      {"test://", [root = std::move(folder)](const std::string&, bool) { return root; }});
}

// A store in memory. It asks `before` about each operation: "put", "get", "list" or "remove".
class HookedStore final : public tier::ObjectStore {
 public:
  using Hook = std::function<Result<void>(std::string_view operation, std::string_view key)>;

  HookedStore() = default;
  // The same objects, without the hook.
  HookedStore(const HookedStore& other) : ObjectStore(), inner_(other.inner_) {}

  void before(Hook hook) {
    const std::lock_guard lock(mutex_);
    hook_ = std::move(hook);
  }
  void go_down() {
    before([](std::string_view, std::string_view) -> Result<void> {
      return Error(std::make_error_code(std::errc::resource_unavailable_try_again), "an outage");
    });
  }

  std::string describe() const override { return "test://bucket"; }
  Result<void> put(std::string_view key, const tier::Body& body,
                   const std::stop_token& stop) override {
    return ask("put", key).and_then([&] { return inner_->put(flat(key), body, stop); });
  }
  Result<std::uint64_t> get(std::string_view key, const tier::Sink& sink,
                            const std::stop_token& stop) override {
    return ask("get", key).and_then([&] { return inner_->get(flat(key), sink, stop); });
  }
  Result<std::vector<tier::ObjectInfo>> list(std::string_view prefix,
                                             const std::stop_token& stop) override {
    auto all = ask("list", prefix).and_then([&] { return inner_->list(flat(prefix), stop); });
    if (!all) return all;
    if (reports_listings) (void)ask("listed", prefix);
    for (tier::ObjectInfo& object : *all)
      std::replace(object.key.begin(), object.key.end(), '=', '/');
    return all;
  }
  Result<void> remove(std::string_view key, const std::stop_token& stop) override {
    return ask("remove", key).and_then([&] { return inner_->remove(flat(key), stop); });
  }

  std::atomic<bool> reports_listings{false};  // as "listed", before it returns the result

 private:
  static std::string flat(std::string_view key) {
    std::string name(key);
    std::replace(name.begin(), name.end(), '/', '=');
    return name;
  }
  Result<void> ask(std::string_view operation, std::string_view key) {
    std::unique_lock lock(mutex_);
    const Hook hook = hook_;
    lock.unlock();
    return hook ? hook(operation, key) : Result<void>();
  }

  std::shared_ptr<tier::ObjectStore> inner_ = store_on(make_memory_storage());
  std::mutex mutex_;
  Hook hook_;
};

inline std::string archived_value(std::uint64_t offset) { return random_text(1000, offset); }
inline Timestamp archived_time(std::uint64_t offset) {
  return Timestamp(std::chrono::milliseconds(static_cast<std::int64_t>(1000 + 10 * offset)));
}

// About 11 records fit a segment.
inline Options tiny_segments() {
  Options options;
  options.segment_bytes = 16 << 10;
  options.background = Background::manual;
  return options;
}

inline void append_archived(Log& log, std::uint64_t count) {
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::uint64_t offset = log.end_offset().value;
    const std::string value = archived_value(offset);
    Record record;
    record.value = bytes(value);
    record.timestamp = archived_time(offset);
    log.append(record, {Ack::os}).value();
  }
  log.sync().value();
  log.tick().value();
}

// Checks every record up to the end or the first error, and returns the offset after the last.
template <class AnyReader>
std::uint64_t read_archived(AnyReader& reader, std::optional<Error>* error = nullptr) {
  for (std::uint64_t offset = reader.next_offset().value;; ++offset) {
    const auto record = reader.next();
    if (!record.has_value() && error != nullptr) *error = record.error();
    if ((!record.has_value() && error != nullptr) || !record.value()) return offset;
    if ((*record)->offset.value != offset || text(*(*record)->value) != archived_value(offset))
      FAIL("the record at offset " << offset << " is wrong");
  }
}

struct ArchiveRig {
  std::shared_ptr<HookedStore> store = std::make_shared<HookedStore>();
  std::shared_ptr<StorageBackend> disk = make_memory_storage();
  Log log = Log::open(disk, tiny_segments()).value();
  tier::Archive archive = open();

  tier::Archive open(tier::ArchiveOptions options = {}) const {
    return tier::Archive::open(store, std::move(options)).value();
  }
  // Appends, pushes, and deletes from the disk all that may go.
  void fill(std::uint64_t count) {
    append_archived(log, count);
    archive.push(log).value();
    log.set_retention({.bytes = 1}).value();
    log.tick().value();
  }
  void flip_byte(const tier::ArchivedSegment& segment, std::size_t position) const {
    std::string object = get_all(*store, segment.key);
    object.at(position) ^= 1;
    put_text(*store, segment.key, object).value();
  }
};

}  // namespace varve::test
