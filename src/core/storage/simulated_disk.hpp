// SimulatedDisk: which files of a storage there are, and what of their names and bytes a loss of
// power would leave.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/simulated_file.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// A file of the inner storage, from when it was first opened here, whatever names it has had since.
// Any thread, but for what its SimulatedDisk does with it.
class Inode {
 public:
  explicit Inode(std::string first_name) : name_(std::move(first_name)) {}

  // Guarded by whoever guards the SimulatedDisk.
  const std::string& name() const noexcept { return name_; }

  // A mapping to write, while it exists: stores into it are seen without being told.
  void add_window(const void* owner, const std::byte* data, std::size_t size);
  void remove_window(const void* owner);

  // Mappings of either mode, which keep the file's pages in the cache.
  void add_mapping() noexcept { ++mappings_; }
  void remove_mapping() noexcept { --mappings_; }
  bool is_mapped() const noexcept { return mappings_ != 0; }

  // What was done to the file; see SimulatedFile.
  void changed(std::uint64_t begin, std::uint64_t end, bool rewritten);
  void truncated(std::uint64_t size);
  void evicted(std::uint64_t begin = 0, std::uint64_t end = UINT64_MAX) noexcept;
  Result<void> synced(bool success);
  void show_medium(std::uint64_t position, std::span<std::byte> bytes);

 private:
  friend class SimulatedDisk;

  struct Window {
    const void* owner;
    const std::byte* data;
    std::size_t size;
  };

  // The caller holds mutex_.
  Result<SimulatedFile::Seen> look();
  Result<void> read_page(std::uint64_t size, std::uint64_t number, SimulatedFile::Page& out) const;
  Result<void> load(std::unique_ptr<StorageFile> reader);

  std::string name_;
  bool tracked_ = false;  // if not, the inner storage holds what is durable; guarded as the name is
  std::atomic<std::size_t> mappings_{0};

  std::mutex mutex_;  // guards what follows
  std::unique_ptr<StorageFile> reader_;
  std::vector<Window> windows_;
  SimulatedFile image_;
};

// Passes changes of names on to the inner storage, and remembers of every file that is changed what
// was durable. The caller sees to it that one call runs at a time, and that nothing is changed
// while the power is cut.
class SimulatedDisk {
 public:
  explicit SimulatedDisk(std::shared_ptr<StorageBackend> inner) : inner_(std::move(inner)) {}

  // `inode` becomes the file's.
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode,
                                            std::shared_ptr<Inode>& inode);

  // A file that the inner storage has got by now: durable as it is, but for its name.
  Result<std::shared_ptr<Inode>> add(std::string_view name);

  Result<void> rename(std::string_view from, std::string_view to);
  Result<void> remove(std::string_view name);
  Result<void> sync_names();

  // Calls that of `file`, which is the inner storage's file of `inode`.
  Result<bool> resize_if_exclusive(Inode& inode, StorageFile& file, std::uint64_t size);

  // The inner storage becomes what a loss of power leaves. Files that were open are no longer those
  // that have their names.
  Result<void> cut_power(const Dice& dice);

  // Copies into `medium` what a loss of power would leave.
  Result<void> copy_medium(const Dice& dice, StorageBackend& medium) const;

  // Gives `copy`, which has no files yet, the same files with the same unsynced changes.
  Result<void> copy_to(SimulatedDisk& copy) const;

  // A bit of the file was changed in the inner storage: on the medium, too.
  void flipped(std::string_view name, std::uint64_t bit);

 private:
  using Names = std::map<std::string, std::shared_ptr<Inode>, std::less<>>;

  // A change of names that may or may not have reached the medium.
  struct NameChange {
    std::string from{};  // empty: a creation
    std::string to{};    // empty: a removal
    std::shared_ptr<Inode> inode{};

    void apply(Names& names) const;
  };

  std::shared_ptr<Inode> find(std::string_view name);
  Result<void> track(Inode& inode);
  Result<std::shared_ptr<Inode>> track(std::string_view name);
  Names names_after(const Dice& dice) const;
  Result<void> copy_untracked(StorageBackend& to) const;
  Result<std::shared_ptr<Inode>> copy_tracked(Inode& inode, StorageBackend& to) const;

  std::shared_ptr<StorageBackend> inner_;
  Names names_;          // of the files opened or renamed so far; of others nothing is unsynced
  Names durable_names_;  // the same as the medium has them
  std::vector<NameChange> unsynced_;
};

}  // namespace varve::inline v0::detail
