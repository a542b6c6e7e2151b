// The folders of a broker's directory, as tools see them without a key. All functions block.
#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "stream/base/own_files.hpp"
#include "varve/stream/backup.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* metadata_table = "_metadata";
inline constexpr const char* groups_table = "_groups";
inline constexpr const char* transactions_table = "_transactions";
inline constexpr const char* shared_journal = "_journal";
inline constexpr const char* producer_files = "_producers";
inline constexpr const char* incomplete_marker = "_incomplete";

// Stamps that match no creation time, so that a broker fences its producers. See DirectoryStamp.
inline constexpr const char* backup_stamp = "_stamp/1-0";  // also: no table or log is empty
inline constexpr const char* copy_stamp = "_stamp/1-1";    // beside backup_stamp: it is restored
inline constexpr const char* stopped_backup_stamp = "_stamp/1-2";  // a backup from the files

bool path_exists(const std::filesystem::path& path);
Result<std::set<std::string>> names_in(const std::filesystem::path& directory);

// The logs that the directory has or should have. Errors: those of verify_broker().
Result<std::set<std::string>> log_folders(const std::filesystem::path& directory);
// Whether the folder exists without any data.
bool is_blank_folder(const std::filesystem::path& directory, const std::string& folder);
// Whether a broker takes such a folder for an empty log.
bool counts_as_empty_log(const std::filesystem::path& directory, const std::string& folder);

// Whether a single broker may use the volume. Errors: varve::Errc::corrupt (it has lost its
// metadata), varve::Errc::invalid_argument (it is a backup).
VARVE_EXPORT Result<void> check_broker_directory(Volume& volume);

// Takes the lock that a running broker or node holds.
Result<std::unique_ptr<StorageLock>> lock_broker(const std::filesystem::path& directory);

// Durably writes a file, and creates its folder if necessary.
Result<void> store_small_file(const std::filesystem::path& file, std::string_view contents,
                              std::optional<std::uint32_t> mode);

// Deletes all that a broker may have created in the directory, except `keep`.
VARVE_EXPORT Result<void> erase_broker(const std::filesystem::path& directory,
                                       std::string_view keep = {});

}  // namespace varve::inline v0::stream
