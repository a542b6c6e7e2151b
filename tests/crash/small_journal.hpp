// The varve::Journal of a log under test, and damage to it.
#pragma once

#include <cstdint>
#include <memory>

#include "support/small_log.hpp"
#include "support/storage_files.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/journal.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

// So many durable appends give a log a lease, and leave some records only in the journal.
constexpr int appends_for_lease = 5;

// Returns null for a null storage. Some flushes are too large for this journal.
inline Result<std::shared_ptr<varve::Journal>> open_small_journal(
    const std::shared_ptr<StorageBackend>& storage, std::uint64_t seed) {
  if (!storage) return std::shared_ptr<varve::Journal>();
  return varve::Journal::open(storage,
                              {.write_back_bytes = 64u << 10,
                               .flush_bytes_max = 8000,
                               .background = Background::manual,
                               .environment = std::make_shared<SettableEnvironment>(seed)});
}

// Returns a copy of the journal that is empty, lacks a file or has a flipped bit.
inline std::shared_ptr<StorageBackend> damaged_copy(StorageBackend& journal, Random& random) {
  Files files = random.one_in(4) ? Files() : copy_files(journal);
  std::erase_if(files, [](const auto& file) {
    return file.first == detail::lock_name || file.first == detail::journal_name;
  });
  if (!files.empty()) {
    const auto file = std::next(files.begin(), static_cast<int>(random.below(files.size())));
    std::size_t used = file->second.size();
    while (used > 0 && file->second[used - 1] == std::byte{0}) --used;
    if (used == 0 || random.one_in(4))
      files.erase(file);
    else
      file->second[random.below(used)] ^= std::byte{4};
  }
  auto copy = make_memory_storage();
  write_files(*copy, files);
  return copy;
}

}  // namespace varve::test
