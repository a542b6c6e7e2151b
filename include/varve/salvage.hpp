// Salvage: go on with what is left of a damaged log.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "varve/export.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0 {

struct SalvageReport {
  // Whether anything was wrong. If not, salvage has only finished interrupted work, such as a
  // truncation or the replay of a journal.
  bool needed = false;
  std::uint64_t records_kept = 0;
  // What could not be saved, with the offsets where they are known. Includes unreadable bytes that
  // may never have been acknowledged.
  std::vector<Damage> lost{};
  std::vector<std::string> copies{};  // files that hold the damaged originals, in the same storage
  // What salvage could not know or keep as it was, and what it has done instead: the readers and pins
  // that it has moved back, and each fact that is lost with the manifest. An entry with offsets
  // names records that may have been deleted before.
  std::vector<Damage> uncertain{};
};

// Makes a log that opening refuses as corrupt usable again. Every damaged file is first copied,
// byte for byte and durably, to `<name>.salvaged-<n>`; then it is replaced by one with the intact
// frames, in which the lost offsets are a recorded gap: readers pass over it, and no offset changes
// its meaning. A lost manifest is rebuilt from the other files. A replica becomes a log of its own:
// while there are others, have them replace it instead. Interrupted at any point it can be run
// again. A torn tail that only Recovery::fail_on_any_damage refuses needs no salvage: see there.
//
// An intact checkpoint is kept. A damaged one is renamed like a copy and reported as lost, and the
// log continues without it. So it does without values and pins that are damaged or missing. A named
// reader whose file is damaged restarts at the log's start, if its name is still readable.
//
// Needs the storage's lock (Errc::locked). It waits for that as Options::open_timeout says. Never
// deletes a copy: that is for people to do.
VARVE_EXPORT Result<SalvageReport> salvage(StorageBackend& storage, const Progress& progress = {},
                                           std::chrono::milliseconds open_timeout = {});
VARVE_EXPORT Result<SalvageReport> salvage(const std::filesystem::path& directory,
                                           const Progress& progress = {},
                                           std::chrono::milliseconds open_timeout = {});

}  // namespace varve::inline v0
