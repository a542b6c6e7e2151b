// A log that has lost power while its last two records were only in its journal.
#pragma once

#include <memory>

#include "fuzz/fuzz.hpp"
#include "support/small_log.hpp"
#include "support/storage_files.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve::fuzz {

struct LogAndJournal {
  Result<Log> open(Access access, bool writes_back = false) const {
    Options options = test::small_log();
    options.access = access;
    options.environment = std::make_shared<test::SettableEnvironment>();
    const auto journal = Journal::open(shared, {.write_back_bytes = 64u << 10,
                                                .background = Background::manual,
                                                .environment = options.environment});
    if (!journal.has_value()) return journal.error();
    if (writes_back)
      (void)(*journal)->write_back();  // converts the journal, and carries its records over
    options.journal = *journal;
    return Log::open(own, options);
  }

  // Whatever the journal holds, opening both succeeds or reports damage.
  void check_opening() const {
    for (const Access access : {Access::read_only, Access::read_write}) {
      const auto log = open(access, /*writes_back=*/access == Access::read_write);
      must(log || log.error() == Errc::corrupt || log.error() == Errc::unsupported_format,
           "what does not open is corrupt or of another version");
    }
  }

  std::shared_ptr<StorageBackend> own = make_memory_storage();
  std::shared_ptr<StorageBackend> shared = make_memory_storage();
};

// The files after the loss of power. They are made once, because that takes longer than a check.
struct CrashedFiles {
  static const CrashedFiles& get() {
    static const CrashedFiles files;
    return files;
  }

  LogAndJournal copy() const {
    LogAndJournal copied;
    test::write_files(*copied.own, own);
    test::write_files(*copied.shared, shared);
    return copied;
  }

  test::Files own{};
  test::Files shared{};

 private:
  CrashedFiles() {
    constexpr std::uint64_t records = 5;
    const auto own_disk = std::make_shared<FaultyStorage>(make_memory_storage());
    const auto shared_disk = std::make_shared<FaultyStorage>(make_memory_storage());
    {
      Log log = LogAndJournal{own_disk, shared_disk}.open(Access::read_write).value();
      for (std::uint64_t i = 0; i < records; ++i) log.append({.value = bytes("record")}).value();
      for (const auto& disk : {own_disk, shared_disk}) disk->cut_power({.keep = 0}).value();
    }
    own = test::copy_files(*own_disk);
    shared = test::copy_files(*shared_disk);
    must(copy().open(Access::read_write).value().end_offset().value == records,
         "a copy of the files has all records");
  }
};

}  // namespace varve::fuzz
