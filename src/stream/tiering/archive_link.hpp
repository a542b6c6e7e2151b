// ArchiveLink: which history of which archive a log continues. It is stored in the log's named pins,
// so it is copied, restored and lost together with the records. See docs/internals/tiering.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "varve/log.hpp"

namespace varve::inline v0::stream {

struct ArchiveLink {
  // Of a log whose archived records are known to be in no history.
  static constexpr std::uint64_t lost = ~std::uint64_t{0};

  // nullopt: the log had deleted records before it was tiered, or its pins were lost.
  std::optional<std::uint64_t> history = 0;
  std::uint64_t origin = 0;  // see Fingerprints::origin(); 0 matches any archive

  // That history had all of the log's records below it. Retention deletes no others.
  Offset verified{};

  friend bool operator==(const ArchiveLink&, const ArchiveLink&) = default;
};

// nullopt if the log was never tiered. A tiered log without a stored link belongs to the first
// history.
Result<std::optional<ArchiveLink>> read_link(const Log& log);

// After a crash, `verified` is never higher than the stored history warrants. It is raised to the
// log's start. Writes nothing if nothing changes. One thread at a time.
Result<void> store_link(Log& log, const ArchiveLink& link);

// Stores that the link was confirmed after the restore with that token, which is empty if there has
// been none. Call it after store_link().
Result<void> confirm_link(Log& log, const ArchiveLink& link, std::string_view restore_token);
bool is_link_confirmed(const Log& log, std::string_view restore_token);

}  // namespace varve::inline v0::stream
