#include "stream/backup/backup_contents.hpp"

#include <utility>

#include "stream/backup/backup_messages.hpp"
#include "stream/backup/broker_directory.hpp"
#include "stream/backup/file_outline.hpp"
#include "stream/backup/partition_copy.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* contents_folder = "_archived";
constexpr const char* contents_file = "contents";

std::string checksum_of_contents(std::string_view encoded) {
  return WireWriter().i64(static_cast<std::int64_t>(detail::checksum(bytes(encoded)))).take();
}

// Without a list, only the pin of its archive shows that a log continues one.
std::optional<BackupOmission> guess_omission(const std::filesystem::path& backup,
                                             const std::string& folder) {
  Options options = backup_log_options();
  options.access = Access::read_only;
  const auto log = Log::open(backup / folder, std::move(options));
  if (!log || log->start_offset() == Offset{} || !log->find_pin(archive_pin).value_or(std::nullopt))
    return std::nullopt;
  return BackupOmission{folder, {{}, log->start_offset()}, false};
}

}  // namespace

std::string encode_contents(BackupContents contents) {
  const std::string encoded = encode_backup(std::move(contents));
  return encoded + checksum_of_contents(encoded);
}

Result<void> store_contents(const std::filesystem::path& backup, BackupContents contents,
                            std::optional<std::uint32_t> file_mode) {
  return store_small_file(backup / contents_folder / contents_file,
                          encode_contents(std::move(contents)), file_mode);
}

std::optional<BackupContents> read_contents(const std::filesystem::path& backup) {
  constexpr std::size_t checksum_bytes = 8;
  const auto folder = open_file_storage(backup / contents_folder, false);
  // A broker that starts on a backup replaces the stamp, and leaves the list.
  if (!folder.has_value() || !path_exists(backup / backup_stamp)) return std::nullopt;
  const auto file = MappedFile::open(**folder, contents_file);
  if (!file || file->contents.size() < checksum_bytes) return std::nullopt;
  const std::string_view all = text(file->contents);
  const std::string_view encoded = all.substr(0, all.size() - checksum_bytes);
  if (!all.ends_with(checksum_of_contents(encoded))) return std::nullopt;
  return decode_backup<BackupContents>(encoded);
}

Result<std::vector<BackupOmission>> backup_omissions(const std::filesystem::path& backup) {
  VARVE_TRY_ASSIGN(const auto folders, log_folders(backup));
  std::vector<BackupOmission> all;
  if (const auto contents = read_contents(backup)) {
    for (const PartitionContents& one : *contents)
      if (one.omitted_begin < one.omitted_end)
        all.push_back({one.folder, {{one.omitted_begin}, {one.omitted_end}}, true});
  } else if (path_exists(backup / backup_stamp) || path_exists(backup / copy_stamp) ||
             path_exists(backup / stopped_backup_stamp)) {
    for (const std::string& folder : folders) {
      if (!is_partition_folder(folder)) continue;
      if (auto omission = guess_omission(backup, folder)) all.push_back(*std::move(omission));
    }
  }
  return all;
}

}  // namespace varve::inline v0::stream
