// Disk: a real directory as the page cache, and a record of what of it has been synced.
#pragma once

#include <sys/stat.h>

#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "simos/scheduler.hpp"

namespace varve::simos {

std::string contents_of(const std::filesystem::path& file);

// The threads of its Host use it for every file. Calls return an error number or 0.
class Disk {
 public:
  // Returns whether one more unsynced change reaches the disk.
  using Luck = std::function<bool()>;
  struct SyncedFile {
    std::uint64_t version = 0;  // equal versions have equal bytes
    std::string_view bytes{};   // valid until another thread runs
  };
  using Folder = std::map<std::string, SyncedFile>;

  explicit Disk(std::filesystem::path root);
  const std::filesystem::path& root() const noexcept { return root_; }

  // These two are for another host's thread, while no process runs on the disk.

  // Makes all files durable, after that thread has changed them. `are_copies`: they are new files.
  void settle(bool are_copies);
  // Each unsynced sector, file size and directory is written with the chance `keep`.
  void cut_power(double keep);

  // What a power cut could leave now of the root's folders that are `wanted`: synced bytes, under
  // the synced names with some of their unsynced changes.
  std::map<std::string, Folder> survivors(const std::function<bool(std::string_view)>& wanted,
                                          const Luck& is_kept);

  int sync(int fd);  // wakes the threads that wait for this object
  // Before a call that changes a file or a name.
  int admit_change(bool needs_space);
  // The file system may have used the inode number before.
  void note_created(ino_t number) { inodes_.erase(number); }
  Time creation_time(ino_t number) { return inode(number)->created; }

  // The memory that the synced copies take.
  std::int64_t durable_bytes() const;

  Time sync_latency = 1ms;
  bool is_full = false;
  bool has_failed = false;
  bool hangs = false;
  int boot_id = next_boot_id();  // changes with each power cut
  // Called after "mkdir", "rename" (with the old path) and "unlink".
  std::function<void(std::string_view call, const std::filesystem::path& path)> on_change{};

 private:
  static int next_boot_id();

  struct Inode;
  using Names = std::map<std::string, std::shared_ptr<Inode>>;
  struct Contents {
    std::string bytes{};
    Names names{};
  };
  struct Inode {
    Time created{};
    bool is_directory = false;
    Time synced_at{};  // when the sync began that made `durable`
    Contents durable{};
    std::uint64_t version = 0;  // of `durable`
  };

  static Names surviving_names(const Names& durable, const Names& cached, const Luck& is_kept);
  std::shared_ptr<Inode> inode(ino_t number);
  std::shared_ptr<Inode> inode_at(const std::filesystem::path& path);
  Contents cached(const std::filesystem::path& path, bool is_directory);
  void write_back(const std::filesystem::path& path, double keep);
  void recreate(const std::filesystem::path& path, const std::shared_ptr<Inode>& stored);

  const std::filesystem::path root_;
  std::map<ino_t, std::shared_ptr<Inode>> inodes_;
  Time last_created_{};
  std::uint64_t versions_ = 0;
};

}  // namespace varve::simos
