// Forced recovery for other modules. Not installed.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>

#include "varve/options.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

// `journal` is the open journal that the replica has used, or null. It releases the lease of a crash.

// Like recover_alone(directory), and the replica continues in an epoch above `floor`. The lost
// members may have used epochs that this replica has never seen.
VARVE_EXPORT Result<void> recover_alone(const std::filesystem::path& directory, Epoch floor,
                                        const std::shared_ptr<Journal>& journal);

// Removes the records from `end` on, even committed ones, and makes the replica the only member, even
// if it was none. Compacted records stay. Returns the new end. After a crash it must be repeated.
VARVE_EXPORT Result<Offset> restore_alone(const std::filesystem::path& directory, Offset end,
                                          const std::shared_ptr<Journal>& journal);

// Whether it has a log that opens and is no replica.
VARVE_EXPORT bool is_plain_log(const std::filesystem::path& directory,
                               const std::shared_ptr<Journal>& journal = nullptr);

VARVE_EXPORT Result<LastEntry> last_entry(const std::filesystem::path& directory,
                                          const std::shared_ptr<Journal>& journal);

// Like last_entry(directory), but empty unless the replica is the only voter that its log lists.
VARVE_EXPORT Result<std::optional<LastEntry>> last_entry_of_only_voter(
    const std::filesystem::path& directory, const std::shared_ptr<Journal>& journal);

}  // namespace varve::inline v0::raft
