// FileStorage: a directory of POSIX files.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "varve/export.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0 {

// Opens `directory` as storage; with `create`, makes it (mode 0700) first if it is missing, but not
// its parents. Its name becomes durable at once if it was made, otherwise together with the first
// new name in it. New files get the mode and group of the log's MANIFEST, or mode 0600 in a new
// log, regardless of the umask. Everything is opened
// relative to the directory's descriptor, symbolic links are never followed below it, and
// descriptors are close-on-exec.
//
// Errors: ENOTDIR, ENOENT, EACCES, ... naming the path.
//
// Mappings are guarded: where a file is cut short underneath or its medium fails, the kernel would
// send SIGBUS; varve's handler, installed when the first file is mapped, turns that into
// StorageMapping::faulted() and passes every signal that is not its own on to the handler that was
// there before. After installing a SIGBUS handler of your own, call restore_sigbus_handler().
// A thread that blocks SIGBUS cannot be helped so: there the kernel ends the process.
VARVE_EXPORT Result<std::shared_ptr<StorageBackend>> open_file_storage(
    const std::filesystem::path& directory, bool create);

// The same with an explicit mode for the files: see Options::file_mode. Returns
// Errc::invalid_argument for a mode that is not allowed.
VARVE_EXPORT Result<std::shared_ptr<StorageBackend>> open_file_storage(
    const std::filesystem::path& directory, bool create, std::optional<std::uint32_t> file_mode);

// The same with `create`, for a log that another user may run. If root makes the directory, it gets
// the owner and group of its parent, and so do its files.
VARVE_EXPORT Result<std::shared_ptr<StorageBackend>> open_restore_target(
    const std::filesystem::path& directory, std::optional<std::uint32_t> file_mode = {});

// Says why the guarantees do not hold on the file system of `directory`, such as "ext4 without a
// journal can lose synced files when the power fails". Empty if no reason is known, also if the
// directory cannot be opened. See docs/log/caveats.md. Any thread; it may wait for the disk.
VARVE_EXPORT std::string file_system_risk(const std::filesystem::path& directory);

}  // namespace varve::inline v0
