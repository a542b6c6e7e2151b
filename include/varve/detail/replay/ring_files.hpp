// RingFiles: the open files of a journal's ring, and reading single records from them.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/detail/replay/lease_table.hpp"
#include "varve/detail/replay/ring_format.hpp"

namespace varve::inline v0::detail {

// Calls `sync`. The error is never transient, because a later sync would prove nothing.
template <class Sync>
Result<void> sync_once(const Sync& sync) noexcept {
  return keep_failure([&]() -> Result<void> {
    auto synced = sync();
    if (synced || !is_transient(synced.error())) return synced;
    return Error(std::make_error_code(std::errc::io_error), synced.error().message());
  });
}

// How a read of a bad sector fails.
inline bool is_unreadable(const Error& error) noexcept {
  return error.code() == std::errc::io_error;
}

// Returns up to `size` bytes from the start of the file, or none if it is missing.
inline Result<std::vector<std::byte>> read_file_start(StorageBackend& storage,
                                                      std::string_view name, std::size_t size) {
  const auto file = storage.open(name, OpenMode::read);
  if (!file && is_missing(file.error())) return std::vector<std::byte>();
  if (!file) return file.error();
  std::vector<std::byte> bytes(size);
  VARVE_TRY_ASSIGN(const std::size_t read, (*file)->read_at({0}, bytes));
  bytes.resize(read);
  return bytes;
}

// Nullopt if the directory's manifest is not that of a ring.
inline Result<std::optional<std::uint64_t>> read_ring_id(StorageBackend& storage) {
  const auto status = storage.stat(manifest_name);
  if (!status && !is_missing(status.error())) return status.error();
  if (!status || status->kind != FileKind::file || status->size != ring_manifest_bytes)
    return std::optional<std::uint64_t>();
  VARVE_TRY_ASSIGN(const auto file, read_file_start(storage, manifest_name, ring_manifest_bytes));
  return parse_ring_manifest(file);
}

// The sequence number of a round that is known to have been synced, or 0.
inline Result<std::uint64_t> read_ring_proof(StorageBackend& storage, std::uint64_t ring_id) {
  auto read = read_file_start(storage, ring_proof_name, ring_proof_bytes);
  if (!read && is_unreadable(read.error())) return std::uint64_t{0};
  VARVE_TRY_ASSIGN(const auto file, std::move(read));
  if (file.size() != ring_proof_bytes) return std::uint64_t{0};
  const auto sequence = load_le<std::uint64_t>(file.data());
  return load_le<std::uint64_t>(file.data() + 8) == proof_check(ring_id, sequence) ? sequence : 0;
}

// Thread-safe.
class RingFiles {
 public:
  static Result<RingFiles> open(StorageBackend& storage, std::uint64_t id, OpenMode mode) {
    RingFiles ring;
    ring.id_ = id;
    for (std::size_t i = 0; i < ring.files_.size(); ++i) {
      auto file = storage.open(ring_names[i], mode);
      if (!file && mode != OpenMode::create && is_missing(file.error()))
        return Error(Errc::corrupt, std::string(ring_names[i]) + ": the file is missing");
      VARVE_TRY_ASSIGN(ring.files_[i], std::move(file));
    }
    return ring;
  }

  std::uint64_t id() const noexcept { return id_; }
  StorageFile& file(std::uint32_t index) const noexcept { return *files_[index]; }

  Result<void> read(std::span<const RecordPlace> places, const FramesVisitor& visit) const {
    std::vector<std::byte> bytes;
    for (const RecordPlace& place : places) {
      bytes.resize(place.span);
      VARVE_TRY_ASSIGN(const std::size_t size, file(place.file).read_at({place.position}, bytes));
      const auto stored = RingRecord::first_of(Bytes(bytes).first(size));
      if (!stored || stored->computed_check() != place.check)
        return Error(Errc::corrupt, std::string(ring_names[place.file]) + " at " +
                                        std::to_string(place.position) + ": a record is damaged");
      VARVE_TRY_ASSIGN(const JournalRecord record,
                       parse_journal_record(stored->key(), stored->value(), place.offset));
      VARVE_TRY(visit(record));
    }
    return {};
  }

 private:
  std::uint64_t id_ = 0;
  std::array<std::unique_ptr<StorageFile>, 2> files_{};
};

}  // namespace varve::inline v0::detail
