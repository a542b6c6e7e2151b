#include "storage/reader_lock.hpp"

#include <chrono>
#include <cstdint>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "storage/directory_locks.hpp"
#include "storage/held_locks.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/per_process.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::detail {
namespace {

Error reader_in_use(std::string_view name) {
  return advised({Errc::locked, "the reader '" + std::string(name) + "' is in use"},
                 "; stop its other user first");
}

// A directory takes only shared locks. So a candidate locks the name's first byte, and wins if
// nobody else has it. The winner also locks the second byte, which tells the others to give up.
class DirectoryReaderLock final : public StorageLock {
 public:
  DirectoryReaderLock(Descriptor directory, std::string_view name)
      : locks_(std::move(directory)),
        first_byte_(
            static_cast<off_t>((std::uint64_t{1} << 62U) + 2 * (checksum(bytes(name)) >> 4U))) {
    held_.watch(locks_.fd(), locks_.fd());
  }

  // A child that was made without fork()'s handlers would keep the lock after the close.
  ~DirectoryReaderLock() override {
    if (::getpid() == process_) locks_.release(first_byte_, 2);
  }

  Result<bool> acquire(const std::string& path) {
    constexpr int attempts = 200;
    for (int attempt = 0; attempt < attempts && !locks_.held_by_another(first_byte_ + 1, 1);
         ++attempt) {
      if (!locks_.share(first_byte_, 1)) return failure(path, "lock");
      const bool alone = !locks_.held_by_another(first_byte_, 1);
      if (!(alone ? locks_.share(first_byte_, 2) : locks_.release(first_byte_, 2)))
        return failure(path, "lock");
      if (alone) return true;
      std::this_thread::sleep_for(std::chrono::microseconds(random_bits(nullptr) % 2000));
    }
    return false;
  }

 private:
  const pid_t process_ = ::getpid();
  DirectoryLocks locks_;
  const off_t first_byte_;
  HeldLock held_;
};

class ProcessReaderLock final : public StorageLock {
 public:
  ProcessReaderLock(const void* storage, std::string_view name)
      : key_(reinterpret_cast<std::uintptr_t>(storage), name) {}
  ~ProcessReaderLock() override {
    if (!taken_ || process_ != process_generation()) return;
    const std::lock_guard lock(table_.mutex);
    table_.keys.erase(key_);
  }

  bool acquire() {
    const std::lock_guard lock(table_.mutex);
    taken_ = table_.keys.insert(key_).second;
    return taken_;
  }

 private:
  using Key = std::pair<std::uintptr_t, std::string>;
  struct Table {
    std::mutex mutex{};
    std::set<Key> keys{};
  };

  Table& table_ = per_process<Table>();
  const std::uint32_t process_ = process_generation();
  const Key key_;
  bool taken_ = false;
};

}  // namespace

Result<std::unique_ptr<StorageLock>> lock_reader_in(const Directory& directory,
                                                    std::string_view name) {
  Descriptor own = open_at(directory, ".", O_RDONLY | O_DIRECTORY);
  if (!own) return failure(directory.path, "open");
  auto lock = std::make_unique<DirectoryReaderLock>(std::move(own), name);
  VARVE_TRY_ASSIGN(const bool acquired, lock->acquire(directory.path));
  if (!acquired) return reader_in_use(name);
  return std::unique_ptr<StorageLock>(std::move(lock));
}

Result<std::unique_ptr<StorageLock>> lock_reader_in_process(const void* storage,
                                                            std::string_view name) {
  auto lock = std::make_unique<ProcessReaderLock>(storage, name);
  if (!lock->acquire()) return reader_in_use(name);
  return std::unique_ptr<StorageLock>(std::move(lock));
}

}  // namespace varve::inline v0::detail
