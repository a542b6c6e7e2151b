// A journal and its logs on disks that can fail.
#pragma once

#include <algorithm>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/varve.hpp"

namespace varve::test::shared_journal {

namespace fs = std::filesystem;
using Values = std::vector<std::string>;
using Disk = std::shared_ptr<FaultyStorage>;

inline bool has_lease(StorageBackend& storage) {
  return detail::load_manifest(storage).value()->journal.lease != 0;
}

// The records after those that took the lease.
inline Values journaled(const Log& log) { return read_values(log, {3}); }

// A journal and logs in sibling directories, which lose power together.
struct Machine {
  Disk disk(const std::string& name) {
    Disk& one = disks[name];
    if (!one) one = std::make_shared<FaultyStorage>(open_file_storage(path(name), true).value());
    return one;
  }
  fs::path path(const std::string& name) const { return root.path() / name; }

  void start() { journal = varve::Journal::open(disk("journal"), settings).value(); }

  Result<Log> open(const std::string& name, Options options = small_log()) {
    if (!journal) start();
    options.journal = journal;
    return Log::open(disk(name), std::move(options));
  }

  Log& join(const std::string& name, Options options = small_log()) {
    Log& log = logs.insert_or_assign(name, open(name, std::move(options)).value()).first->second;
    for (int i = 0; i < 3; ++i) REQUIRE(append_text(log, "direct", {}));
    REQUIRE(has_lease(*disk(name)));
    return log;
  }

  // With `keep` = 1 all that was written stays, as after a kill.
  void cut_power(double keep = 0) {
    for (const auto& one : disks) REQUIRE(one.second->cut_power({.keep = keep}));
    logs.clear();
    journal.reset();
    disks.clear();
  }

  // Leaves "one" and "two" of the log "a" only in the journal.
  void crash_with_records() {
    Log& log = join("a");
    REQUIRE(append_text(log, "one", {}));
    REQUIRE(append_text(log, "two", {}));
    cut_power();
    REQUIRE(read_file(path("a") / detail::segment_name({0})).find("two") == std::string::npos);
  }

  // Whether those of crash_with_records() outlast a write-back.
  bool journal_has_records() const {
    REQUIRE(journal->write_back());
    return std::ranges::any_of(state_of(path("journal")), [](const auto& file) {
      return file.second.bytes.find("two") != std::string::npos;
    });
  }

  TempDir root;
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  JournalOptions settings{.write_back_bytes = 64u << 10,
                          .flush_bytes_max = 5000,
                          .background = Background::manual,
                          .environment = clock};
  std::map<std::string, Disk> disks;
  std::shared_ptr<varve::Journal> journal;
  std::map<std::string, Log> logs;
};

}  // namespace varve::test::shared_journal
