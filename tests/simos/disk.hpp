// Disk: a real directory as the page cache, and a record of what of it has been synced.
#pragma once

#include <sys/stat.h>

#include <filesystem>
#include <map>
#include <memory>
#include <span>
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

  static constexpr std::size_t page_bytes = 4096;

  explicit Disk(std::filesystem::path root);
  const std::filesystem::path& root() const noexcept { return root_; }

  // These four are for another host's thread, while no process runs on the disk.

  // Makes all files durable, after that thread has changed them. `are_copies`: they are new files.
  void settle(bool are_copies);
  // Each unsynced sector, file size and name is written with the chance `keep`.
  void cut_power(double keep);
  // The same without a reboot, as when a network volume is mounted again.
  void lose_cache(double keep);
  // The pages that a failed sync has left in the cache show the disk's bytes again.
  void evict_lost_pages();

  // What a power cut could leave now of the root's folders that are `wanted`: synced bytes, under
  // the synced names with some of their unsynced changes.
  std::map<std::string, Folder> survivors(const std::function<bool(std::string_view)>& wanted,
                                          const Luck& is_kept);

  // Wakes the threads that wait for this object. If it fails, some of the file's unsynced pages are
  // lost: the cache shows them, but no later sync writes them unless they are written again.
  int sync(int fd);
  // After a write. With O_DSYNC, `is_synced` makes its pages and the size that they need durable.
  int note_written(int fd, std::size_t position, std::size_t size, bool is_synced);
  // After a read with O_DIRECT, which gets the disk's bytes in place of lost pages.
  void bypass_cache(int fd, std::size_t position, std::span<char> read);
  // Before a call that changes a file or a name.
  int admit_change(bool needs_space);
  // Returns when a thread is about to change something, or at the deadline.
  void await_change(Time deadline) { scheduler().wait(&inodes_, deadline); }
  // The file system may have used the inode number before.
  void note_created(ino_t number) { inodes_.erase(number); }
  Time creation_time(ino_t number) { return inode(number)->created; }

  // The memory that the synced copies take.
  std::int64_t durable_bytes() const;

  Time sync_latency = 1ms;
  bool is_full = false;
  bool has_failed = false;  // all changes and syncs fail
  bool fails_once = false;  // only the next one does
  int growth_error = 0;     // of each call that creates a file or a folder, or extends a file
  bool fails_reads = false;
  bool hangs = false;
  int boot_id = next_boot_id();  // changes with each power cut
  std::uint64_t mount_id = 1;    // changes whenever the cache is lost
  // Called after "mkdir", "rename" (with the old path), "unlink" and "overwrite" (a write at position 0).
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
    std::uint64_t version = 0;                        // of `durable`
    std::map<std::size_t, std::string> lost_pages{};  // by position, as the cache had them
    // The ranges written with O_DSYNC, which an earlier sync must not undo when it ends.
    std::vector<std::pair<std::size_t, std::size_t>> synced_writes{};

    void make_durable(const std::string& from, std::size_t begin, std::size_t end);
    std::string durable_page(std::size_t position, std::size_t size) const;
    // Replaces the lost pages in the cache's bytes, unless they have changed.
    void leave_out_lost_pages(std::string& cached);
  };

  static Names surviving_names(const Names& durable, const Names& cached, const Luck& is_kept);
  std::shared_ptr<Inode> inode(ino_t number);
  std::shared_ptr<Inode> inode_at(const std::filesystem::path& path);
  Contents cached(const std::filesystem::path& path, bool is_directory);
  // An empty `path` stands for a deleted file.
  void write_back(const std::shared_ptr<Inode>& stored, const std::filesystem::path& path,
                  const Luck& is_kept);
  void recreate(const std::filesystem::path& path, const std::shared_ptr<Inode>& stored);

  const std::filesystem::path root_;
  std::map<ino_t, std::shared_ptr<Inode>> inodes_;
  Time last_created_{};
  std::uint64_t versions_ = 0;
};

}  // namespace varve::simos
