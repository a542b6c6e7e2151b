// The port to bytes: what varve needs of the thing that stores its files.
//
// varve ships two implementations, FileStorage (file_storage.hpp) and MemoryStorage
// (memory_storage.hpp), and a decorator that makes any of them fail, FaultyStorage
// (faulty_storage.hpp). All of them pass the contract in testing/storage_contract.hpp; run it
// on your own. docs/reference/storage-contract.md states its rules and error codes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

enum class MapMode : std::uint8_t { read, read_write };

// A window onto a file, from its start: a store into it is a write to the file, seen at once by
// every other mapping and read of it, by other processes too. What was stored is in the hands of
// the operating system, so it survives the death of the process; only sync() makes it survive more.
//
// The window may be longer than the file; bytes past the file's end must not be touched.
class StorageMapping {
 public:
  StorageMapping() = default;
  StorageMapping(const StorageMapping&) = delete;
  StorageMapping& operator=(const StorageMapping&) = delete;
  virtual ~StorageMapping() = default;

  virtual std::byte* data() noexcept = 0;
  virtual std::size_t size() const noexcept = 0;

  // Makes [begin, end) ready to be accessed without delay, and, for a mapping to write, makes sure
  // that storing there cannot meet a full disk. Fails with an Error where plain access would fault.
  virtual Result<void> populate(Position begin, Position end) = 0;

  // Nothing will be stored here any more, so pages may be given up to the storage, which makes
  // flushing them much cheaper. What is mapped can be read as before.
  virtual void finish() noexcept {}

  // Whether an access has met bytes that the storage could not deliver (the file was cut short
  // underneath, its medium failed). What was read is then worthless.
  virtual bool faulted() const noexcept = 0;

  // Like finish(), for the whole pages in [begin, end). It is only a hint: any thread may read and
  // store anywhere in the mapping, meanwhile and afterwards.
  virtual void finish_range(Position /*begin*/, Position /*end*/) noexcept {}

  // A hint to start reading [begin, end) from the disk, and nothing around it. Any thread.
  virtual void prefetch(Position /*begin*/, Position /*end*/) noexcept {}
};

// An open file. The const members may be called from any thread at any time. So may write_at,
// write_zeros, allocate, release and sync, several of them at once, for places that do not overlap;
// the others by one thread while nobody calls any of these. Destroying it closes it, without any
// sync.
class VARVE_EXPORT StorageFile {
 public:
  StorageFile() = default;
  StorageFile(const StorageFile&) = delete;
  StorageFile& operator=(const StorageFile&) = delete;
  virtual ~StorageFile() = default;

  virtual Result<std::uint64_t> size() const = 0;

  // Reads into `out` what stands at `position`, and returns how much: less than asked for only
  // where the file ends.
  virtual Result<std::size_t> read_at(Position position, std::span<std::byte> out) const = 0;

  // The same, but of what the medium holds rather than of any cache above it. After a failed
  // write-back a cache shows bytes that the medium never got; recovery must not believe it.
  // `position`, `out` and its size are multiples of 4096.
  virtual Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const = 0;

  // The same, but of what a cache above the medium holds, without waiting for the medium: less than
  // asked for, or nothing, where it holds less. A storage that cannot tell returns nothing;
  // recovery then reads the medium.
  virtual Result<std::size_t> read_cached(Position /*position*/,
                                          std::span<std::byte> /*out*/) const {
    return std::size_t{0};
  }

  // Writes all of `data` at `position`, growing the file as needed. After an error any part of it
  // may have been written.
  virtual Result<void> write_at(Position position, Bytes data) = 0;

  // Writes zeros from `begin` to `end`: by calls of write_at(), unless a storage knows better. One
  // with a page cache does well to write them at once, for then they come to lie in large pages.
  virtual Result<void> write_zeros(Position begin, Position end);

  // Makes the file `size` bytes long and reserves the room for all of them, so that no later write
  // below `size` can meet a full disk. New bytes are zero. Never shortens.
  virtual Result<void> allocate(std::uint64_t size) = 0;

  // Gives back the room of bytes from `begin` to `end`, which are zero and stay so until allocate()
  // is called again. The file is as long as before. A storage that cannot do so need not.
  virtual void release(Position begin, Position end) noexcept;

  // Makes the file `size` bytes long; new bytes are zero, without room reserved for them.
  virtual Result<void> resize(std::uint64_t size) = 0;

  // Returns once the file's bytes and size would survive a loss of power. Whoever sees it fail must
  // not believe a later success: the bytes may be gone from the cache that would have written them.
  // May run beside stores into a mapping and writes; covers those that came before the call.
  virtual Result<void> sync() = 0;

  // Writes cached bytes to the medium a little at a time, so that sync() has little left to write
  // and others who need the medium do not wait for it. Guarantees nothing. It may consume an error
  // that sync() on the same object would report, so it is only called on an object that nobody
  // syncs.
  virtual void write_out() const noexcept {}

  // Gives back what memory a cache takes for bytes that are synced and mapped by nobody. They are
  // read from the medium when they are wanted again.
  virtual void drop_cache() const noexcept {}

  // Maps the first `size` bytes. There may be several mappings of a file, also to write.
  virtual Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) = 0;

  // Returns Errc::no_space if storing into populated pages could fail at present. This can happen
  // only on storage that needs new space to overwrite, such as a copy-on-write file system.
  virtual Result<void> check_space() const { return {}; }

  // Returns false if `name` no longer refers to this file because it was deleted or replaced.
  // Storage that other programs cannot change need not override it.
  virtual bool is_named(std::string_view /*name*/) const { return true; }

  // Like write_at(), with the same threading rules, for bytes that will probably not be read: they
  // may bypass a cache. Later reads see them, and they still need sync(). `position`, the address of
  // `data` and its size are multiples of 4096. The default calls write_at().
  virtual Result<void> write_uncached(Position position, Bytes data) {
    return write_at(position, data);
  }

  // Returns whether write_uncached() bypasses a cache, as far as that is known without a write. Only
  // then does a log write zeros into its next segment. It must be cheap after its first call.
  virtual bool has_direct_io() const { return false; }

  // Shortens the file to `size`, if it is longer, provided that this object is the only way to it:
  // it has one name, and no other descriptor or mapping in any process. Otherwise changes nothing and
  // returns false. In doubt returns an error, as the default does. The log then never overwrites or
  // shrinks a file that has held a sealed segment; see Options::reuse_segments. It overwrites one
  // only after a call that had nothing to shorten, so an error there forbids only that.
  virtual Result<bool> resize_if_exclusive(std::uint64_t size);

  // Like write_zeros(), with the same threading rules, but may free the room of the bytes instead,
  // as release() does. The default calls write_zeros().
  virtual Result<void> erase(Position begin, Position end) { return write_zeros(begin, end); }

  // Like write_out(), for the bytes in [begin, end), and returns when they are written. They still
  // need sync(). An error means that they may be lost, and fails the log. It must not keep sync() on
  // another object for the same file from reporting that. The default does nothing.
  virtual Result<void> write_out_range(Position /*begin*/, Position /*end*/) const { return {}; }
};

enum class OpenMode : std::uint8_t {
  read,    // must exist
  write,   // must exist; reading is allowed too
  create,  // made if it is missing, emptied if it exists; reading is allowed too
};

enum class FileKind : std::uint8_t { file, directory, symlink, other };

struct FileEntry {
  std::string name;
  FileKind kind = FileKind::file;
};

struct FileStatus {
  FileKind kind = FileKind::file;
  std::uint64_t size = 0;  // in bytes, of a file
};

// Holds the storage's lock until it is destroyed.
class StorageLock {
 public:
  StorageLock() = default;
  StorageLock(const StorageLock&) = delete;
  StorageLock& operator=(const StorageLock&) = delete;
  virtual ~StorageLock() = default;

  // The writer calls the next two from one thread at a time, about twice a second while it appends.
  // Storage that other programs cannot change need not override them.

  // Returns whether files may have been created, deleted or renamed since the last call. If so, the
  // writer checks that its files still exist. Must be cheap.
  virtual bool names_changed() noexcept { return false; }

  // Takes the lock again if another program has removed it. An error fails the log: another writer
  // may have had the lock in between.
  virtual Result<void> renew() { return {}; }

  // Called once, when the writer has recovered the log. See StorageBackend::has_running_writer.
  virtual void mark_recovered() noexcept {}
};

// A writer's place in the queue for StorageBackend::lock. Destroying it leaves the queue. One thread
// at a time.
class WriterTurn {
 public:
  WriterTurn() = default;
  WriterTurn(const WriterTurn&) = delete;
  WriterTurn& operator=(const WriterTurn&) = delete;
  virtual ~WriterTurn() = default;

  // Returns whether no earlier writer is still waiting. It does not block. A waiter calls it at
  // least every 150 ms. One that stops doing so must not hold up the others for long. Errors:
  // ESTALE if the storage is no longer at the place where it was at the first call.
  virtual Result<bool> has_come() = 0;

  // About how many earlier writers were waiting when has_come() last returned false. A waiter that
  // is far back asks less often.
  virtual std::uint64_t writers_ahead() const noexcept { return 1; }
};

namespace detail {
// The default of StorageBackend::lock_reader.
VARVE_EXPORT Result<std::unique_ptr<StorageLock>> lock_reader_in_process(const void* storage,
                                                                         std::string_view name);
}  // namespace detail

// A unique address for each class of storage, by which StorageBackend::kind() identifies it.
template <class Storage>
inline constexpr char storage_kind = 0;

// One flat folder of named files. Names are plain: no separators, not "." or "..". All members may
// be called from any thread.
class StorageBackend {
 public:
  StorageBackend() = default;
  StorageBackend(const StorageBackend&) = delete;
  StorageBackend& operator=(const StorageBackend&) = delete;
  virtual ~StorageBackend() = default;

  // What people call this place, for error messages: a path, usually.
  virtual std::string describe() const = 0;

  // Everything in the folder, in no particular order.
  virtual Result<std::vector<FileEntry>> list() const = 0;

  // What stands under that name, without opening it; ENOENT if nothing does.
  virtual Result<FileStatus> stat(std::string_view name) const = 0;

  // Refuses to follow a symbolic link (ELOOP).
  virtual Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) = 0;

  // Atomically gives `from` the name `to`, replacing what had it.
  virtual Result<void> rename(std::string_view from, std::string_view to) = 0;

  virtual Result<void> remove(std::string_view name) = 0;

  // Identifies the class of a storage that can share files: return &storage_kind<YourStorage>.
  // Null: it cannot. A wrapper returns its own kind or null, never that of the storage that it
  // wraps.
  virtual const void* kind() const noexcept { return nullptr; }

  // Gives a synced file the same name in `to` as well, without copying it (a hard link). After that
  // varve writes it, under either name, only to put damage right: a storage must not refuse that.
  // Possible only between storages of one kind, and only if they are close enough:
  // std::errc::operation_not_supported, cross_device_link and the like mean that it must be copied
  // instead.
  virtual Result<void> share(std::string_view name, StorageBackend& /*to*/) {
    return Error(std::make_error_code(std::errc::operation_not_supported), std::string(name));
  }

  // How many more bytes can be stored, or nullopt if that is unknown. Where little is left, the log
  // uses smaller segments, so that trimming a part of it frees space.
  virtual std::optional<std::uint64_t> available_bytes() const noexcept { return std::nullopt; }

  // Returns once all names created, renamed and removed so far would survive a loss of power.
  virtual Result<void> sync_names() = 0;

  // Takes the one writer's lock, at once or not at all (Errc::locked). It ends with the returned
  // object or with the process, however that dies.
  virtual Result<std::unique_ptr<StorageLock>> lock() = 0;

  // Returns whether the place that this storage was opened at now holds another log, for example
  // because its directory was moved away and a backup restored in its place.
  virtual bool was_replaced() const { return false; }

  // A hint that the storage is idle and may close its descriptors until the next use. Its files,
  // mappings and lock stay valid. StorageFile::check_space must then reopen them or fail.
  virtual void close_descriptors() noexcept {}

  // Returns whether any process holds the lock and has called StorageLock::mark_recovered; false if
  // that is unknown. Readers then need no access to the log's journal, and leave syncs to the
  // writer. Must not take the lock.
  virtual bool has_running_writer() const { return false; }

  // Takes the lock of the reader `name`, which is any text and not a file, or returns Errc::locked.
  // It is independent of lock() and ends like it, and must be destroyed before the storage. The
  // default excludes only the users of this object: override it if other processes share the files.
  virtual Result<std::unique_ptr<StorageLock>> lock_reader(std::string_view name) {
    return detail::lock_reader_in_process(this, name);
  }

  // The free space of the whole disk, for a storage whose available_bytes() is only this log's share.
  // While there is plenty, dropped segments are reused or freed in steps instead of at once.
  virtual std::optional<std::uint64_t> unused_bytes() const noexcept { return available_bytes(); }

  // Joins the end of the queue for lock(), which Log::open calls only when the turn has come. The
  // result is destroyed before the storage. The default is null: waiting writers get the lock in no
  // particular order.
  virtual Result<std::unique_ptr<WriterTurn>> queue_for_lock() { return nullptr; }

  // Returns a number that tells these files from a copy of them, or 0 if there is none. It stays the
  // same when the folder is renamed or the machine restarts. A copy has another one, also if it has
  // overwritten the files since renew_stamp(). The manifest stores it, and a writer that finds
  // another one skips epochs. With the default, only snapshot() and restore() make known copies.
  virtual std::uint64_t stamp() const { return 0; }

  // Replaces the stamp and returns stamp(), or after a failure a number that stamp() never returns.
  // A writer calls it under lock(), before its first change and with each new epoch. It need not be
  // durable: losing it only costs epochs.
  virtual std::uint64_t renew_stamp() { return stamp(); }
};

}  // namespace varve::inline v0
