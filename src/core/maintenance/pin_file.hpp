// The PINS file, which stores a log's named pins. The format reference describes its layout.
//
// It holds two copies of the list, which are overwritten in place one after the other. Moving or
// removing a pin therefore needs no free disk space, and a torn write leaves one valid copy.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "varve/detail/store/filename.hpp"
#include "varve/detail/store/format.hpp"
#include "varve/observer.hpp"
#include "varve/pin.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

using PinList = std::vector<NamedPin>;  // sorted by name

// The writer's handle to the file. The caller holds the log's lock. Not thread-safe.
class PinFile {
 public:
  // For a replica it keeps a sync mark; see sync_marks.hpp.
  PinFile(StorageBackend& storage, LogId log, bool is_replica = false)
      : storage_(&storage), log_(log), is_replica_(is_replica) {}

  // Returns the stored pins after making them durable, and repairs a damaged or outdated copy.
  // Errors: Errc::corrupt, Errc::unsupported_format, or the storage's.
  Result<PinList> recover();

  // Durably replaces the list. After an error the file holds the old or the new list; unless the
  // error is transient (see is_transient), store() must not be called again.
  Result<void> store(const PinList& pins);

 private:
  Result<void> overwrite(StorageFile& file, Bytes copy);
  Result<void> replace(Bytes copy);
  void mark_synced() noexcept;

  StorageBackend* storage_;
  LogId log_;
  bool is_replica_;
  std::uint64_t generation_ = 0;
  std::uint64_t slot_bytes_ = 0;  // 0: there is no usable file
  std::size_t valid_slot_ = 0;    // holds the latest durable copy, and is overwritten last
};

// Reads the pins without modifying anything, also while a writer is running. Errors: as
// PinFile::recover().
Result<PinList> read_pins(StorageBackend& storage, LogId log);

// Describes the damage of PINS and of each reader's file that has no valid copy.
Result<std::vector<Damage>> check_pins(StorageBackend& storage, LogId log);

// Moves the pins above `end` to `end`. Returns whether there were any.
bool lower_pins(PinList& pins, Offset end) noexcept;

// A reader's file has the same layout, with one pin, and an epoch in place of the generation.
struct ReaderPin {
  NamedPin pin{};
  std::uint64_t epoch = 0;
  bool is_commit = false;  // a forward commit wrote it, so the other copy is not a later one
  friend bool operator==(const ReaderPin&, const ReaderPin&) = default;
};

using ReaderSlots = std::array<std::optional<ReaderPin>, 2>;

// An open file of a reader.
class ReaderFile {
 public:
  // Returns nullopt if there is no such file. `name` is borrowed.
  static Result<std::optional<ReaderFile>> open(StorageBackend& storage, std::string_view name,
                                                LogId log, OpenMode mode);

  // Returns the valid copies, of which there is at least one. A retired copy counts only if there
  // is no other. Errors: as PinFile::recover().
  Result<ReaderSlots> read();

  // Whether the copies are as read() found them, apart from the writes through this object since
  // then. It maps the file, so that further calls need no system call.
  bool is_unchanged();

  // False if the file was deleted or replaced since it was opened.
  bool is_named() const { return file_->is_named(name_); }
  // Whether is_named() can tell. A storage that does not implement it affirms any name.
  bool knows_its_name() const { return !file_->is_named(readers_name); }

  Result<void> write(std::size_t slot, const ReaderPin& stored);
  Result<void> retire(std::size_t slot);
  Result<void> sync() const { return file_->sync(); }

 private:
  ReaderFile(std::unique_ptr<StorageFile> file, std::string_view name, LogId log)
      : file_(std::move(file)), name_(name), log_(log) {}

  Result<ReaderSlots> decode(Bytes content) const;
  Result<void> overwrite(std::size_t slot, Bytes start);

  std::unique_ptr<StorageFile> file_;
  std::unique_ptr<StorageMapping> mapping_{};
  std::string_view name_;
  LogId log_;
  std::vector<std::byte> known_{};  // the content for is_unchanged(); empty if it is unknown
};

std::string reader_pin_file(std::string_view pin_name);
Result<std::vector<std::string>> list_reader_pin_files(const StorageBackend& storage);

// For a pin in PINS: keeps the disk space that a reader needs to move it, if there is any now.
// Returns whether the caller must sync the names.
bool reserve_reader_pin(StorageBackend& storage, std::string_view pin_name);
void unreserve_reader_pin(StorageBackend& storage, std::string_view pin_name);

// As ReaderFile::read(). Both slots are empty if there is no such file.
Result<ReaderSlots> read_reader_pin(StorageBackend& storage, const std::string& file, LogId log);

// Durably creates or overwrites the pin's file. After an error it holds the old or the new pin.
Result<void> store_reader_pin(StorageBackend& storage, const ReaderPin& stored, LogId log);

// StorageBackend::sync_names, with an error that is never transient.
Result<void> sync_pin_names(StorageBackend& storage);

}  // namespace varve::inline v0::detail
