// A log that has lost power while its last two records were only in its journal.
#pragma once

#include <memory>

#include "fuzz/fuzz.hpp"
#include "support/small_log.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve::fuzz {

struct Crashed {
  Crashed() {
    Log log = open(Access::read_write).value();
    for (int i = 0; i < 5; ++i) log.append({.value = bytes("record")}).value();
    for (const auto& disk : {own, shared}) disk->cut_power({.keep = 0}).value();
  }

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

  std::shared_ptr<FaultyStorage> own = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<FaultyStorage> shared = std::make_shared<FaultyStorage>(make_memory_storage());
};

}  // namespace varve::fuzz
