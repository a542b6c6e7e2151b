#include "stream/backup/prepared_log.hpp"

#include <algorithm>
#include <span>

#include "stream/backup/file_outline.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

Result<BackupAnswer> PreparedLog::prepare(const BackupStep& step, const Write& write) {
  std::string encoded = encode_backup(step);
  if (encoded == step_) return listing_;
  clear();
  if (const auto filled = fill(write); !filled) {
    clear();
    return filled.error();
  }
  step_ = std::move(encoded);
  return listing_;
}

Result<void> PreparedLog::fill(const Write& write) {
  VARVE_TRY(volume_.remove(folder_));
  VARVE_TRY_ASSIGN(const auto storage, volume_.open(folder_, true));
  VARVE_TRY(write(storage));
  VARVE_TRY_ASSIGN(const auto files, storage->list());
  for (const FileEntry& file : files) listing_.files.push_back(file.name);
  std::ranges::sort(listing_.files);
  listing_.token = detail::random_bits(nullptr);
  return {};
}

Result<BackupAnswer> PreparedLog::read(const BackupStep& step) const {
  if (step.token != listing_.token || !std::ranges::binary_search(listing_.files, step.name))
    return Error(backup_state_lost, "this node has not prepared that file");
  VARVE_TRY_ASSIGN(const auto storage, volume_.open(folder_, false));
  VARVE_TRY_ASSIGN(const auto file, storage->open(step.name, OpenMode::read));
  VARVE_TRY_ASSIGN(const std::uint64_t size, file->size());
  if (step.position > size) return malformed_backup_message().error();
  if (step.action != BackupAction::read) {
    VARVE_TRY_ASSIGN(const MappedFile mapped, MappedFile::open(*storage, step.name));
    const auto at = std::min(static_cast<std::size_t>(step.position), mapped.contents.size());
    if (step.action == BackupAction::digest) return BackupAnswer{digest_span(mapped.contents, at)};
    return BackupAnswer{.chunk = make_outline(mapped.contents, at)};
  }
  BackupAnswer answer;
  answer.chunk.resize(std::min<std::uint64_t>(size - step.position, backup_chunk_bytes));
  VARVE_TRY(file->read_at({step.position}, std::as_writable_bytes(std::span(answer.chunk))));
  return answer;
}

// A link takes space of its own once the partition has deleted the segment, or compacted it.
std::int64_t PreparedLog::own_bytes(const LinkedSegments& linked) const {
  const auto storage = volume_.open(folder_, false).value_or(nullptr);
  if (!storage) return 0;
  const auto source =
      linked.files.empty() ? nullptr : volume_.open(linked.folder, false).value_or(nullptr);
  const auto size_in = [](const StorageBackend& folder, const std::string& name) {
    return folder.stat(name).value_or(FileStatus()).size;
  };
  std::uint64_t total = 0;
  for (const FileEntry& file : storage->list().value_or(std::vector<FileEntry>())) {
    const std::uint64_t size = size_in(*storage, file.name);
    const std::string segment = file.name.substr(0, file.name.find('.')) + ".log";  // of an index
    if (!source || !linked.files.contains(segment) || size_in(*source, file.name) != size)
      total += size;
  }
  return static_cast<std::int64_t>(total);
}

void PreparedLog::clear() {
  step_.clear();
  listing_ = {};
  (void)volume_.remove(folder_);
}

}  // namespace varve::inline v0::stream
