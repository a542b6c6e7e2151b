#include "simos/disk.hpp"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <stdexcept>

#include "simos/real.hpp"

namespace varve::simos {

namespace fs = std::filesystem;

namespace {

struct stat status_at(const fs::path& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) throw std::runtime_error("no file " + path.string());
  return status;
}

std::string contents_of(int fd) {
  struct stat status {};
  ::fstat(fd, &status);
  std::string bytes(static_cast<std::size_t>(status.st_size), '\0');
  if (::pread(fd, bytes.data(), bytes.size(), 0) != status.st_size)
    throw std::runtime_error("cannot read a file of the simulated disk");
  return bytes;
}

}  // namespace

std::string contents_of(const fs::path& file) {
  const int fd = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
  std::string bytes = contents_of(fd);
  ::close(fd);
  return bytes;
}

Disk::Disk(fs::path root) : root_(std::move(root)) {
  fs::create_directories(root_);
  settle(true);
}

std::shared_ptr<Disk::Inode> Disk::inode(ino_t number) {
  std::shared_ptr<Inode>& known = inodes_[number];
  if (!known) {
    last_created_ = std::max(last_created_ + 1ms, scheduler().now());
    known = std::make_shared<Inode>(Inode{last_created_});
  }
  return known;
}

std::shared_ptr<Disk::Inode> Disk::inode_at(const fs::path& path) {
  const struct stat status = status_at(path);
  auto found = inode(status.st_ino);
  found->is_directory = S_ISDIR(status.st_mode);
  return found;
}

Disk::Contents Disk::cached(const fs::path& path, bool is_directory) {
  if (!is_directory) return {contents_of(path)};
  Contents contents;
  for (const auto& entry : fs::directory_iterator(path))
    contents.names[entry.path().filename()] = inode_at(entry.path());
  return contents;
}

std::int64_t Disk::durable_bytes() const {
  std::int64_t sum = 0;
  for (const auto& entry : inodes_) sum += std::ssize(entry.second->durable.bytes);
  return sum;
}

int Disk::admit_change(bool needs_space) {
  scheduler().sleep(10us);  // so that a crash can separate two changes
  while (hangs) scheduler().sleep(100ms);
  if (has_failed) return EIO;
  return needs_space && is_full ? ENOSPC : 0;
}

int Disk::sync(int fd) {
  struct stat status {};
  if (::fstat(fd, &status) != 0) return errno;
  const auto synced = inode(status.st_ino);
  const Time began = scheduler().read_clock();
  Contents contents = S_ISDIR(status.st_mode) ? cached("/proc/self/fd/" + std::to_string(fd), true)
                                              : Contents{contents_of(fd)};
  scheduler().wake(this);
  scheduler().sleep(scheduler().vary(sync_latency));
  if (const int error = admit_change(false)) return error;
  if (began > synced->synced_at) {
    synced->synced_at = began;
    synced->durable = std::move(contents);
    synced->version = ++versions_;
  }
  return 0;
}

// A rename is atomic, so names that a file has passed between are kept or lost together.
Disk::Names Disk::surviving_names(const Names& durable, const Names& cached, const Luck& is_kept) {
  const auto at = [](const Names& names, const std::string& name) {
    const auto found = names.find(name);
    return found != names.end() ? found->second : nullptr;
  };
  std::set<std::string> changed;
  for (const Names* names : {&durable, &cached})
    for (const auto& entry : *names)
      if (at(durable, entry.first) != at(cached, entry.first)) changed.insert(entry.first);
  Names left = durable;
  while (!changed.empty()) {
    const bool keeps = is_kept();
    for (std::vector<std::string> todo{changed.extract(changed.begin()).value()}; !todo.empty();) {
      const std::string name = std::move(todo.back());
      todo.pop_back();
      const auto before = at(durable, name);
      const auto after = at(cached, name);
      if (keeps && after) left[name] = after;
      if (keeps && !after) left.erase(name);
      std::erase_if(changed, [&](const std::string& other) {
        const bool is_linked =
            (before && at(cached, other) == before) || (after && at(durable, other) == after);
        if (is_linked) todo.push_back(other);
        return is_linked;
      });
    }
  }
  return left;
}

std::map<std::string, Disk::Folder> Disk::survivors(
    const std::function<bool(std::string_view)>& wanted, const Luck& is_kept) {
  std::map<std::string, Folder> folders;
  const Names top = cached(root_, true).names;
  for (const auto& [name, folder] : surviving_names(inode_at(root_)->durable.names, top, is_kept)) {
    if (!folder->is_directory || !wanted(name)) continue;
    Names now;  // none if the folder was deleted
    for (const auto& entry : top)
      if (entry.second == folder) now = cached(root_ / entry.first, true).names;
    Folder& files = folders[name];
    for (const auto& entry : surviving_names(folder->durable.names, now, is_kept))
      files[entry.first] = {entry.second->version, entry.second->durable.bytes};
  }
  return folders;
}

void Disk::write_back(const fs::path& path, double keep) {
  constexpr std::size_t sector_bytes = 512;
  const auto is_kept = [keep] { return scheduler().random().fraction() < keep; };
  const auto stored = inode_at(path);
  Contents now = cached(path, stored->is_directory);
  for (const auto& entry : now.names) write_back(path / entry.first, keep);
  std::string& bytes = stored->durable.bytes;
  stored->version = ++versions_;
  if (is_kept()) {
    stored->durable.names = std::move(now.names);
    bytes.resize(now.bytes.size());
  }
  const std::size_t common = std::min(bytes.size(), now.bytes.size());
  for (std::size_t at = 0; at < common; at += sector_bytes)
    if (is_kept()) now.bytes.copy(&bytes[at], std::min(sector_bytes, common - at), at);
}

void Disk::recreate(const fs::path& path, const std::shared_ptr<Inode>& stored) {
  if (stored->is_directory)
    fs::create_directory(path);
  else
    std::ofstream(path, std::ios::binary) << stored->durable.bytes;
  // Hard links become separate files.
  const auto copy = inodes_[status_at(path).st_ino] = std::make_shared<Inode>(*stored);
  for (auto& [name, inner] : copy->durable.names) {
    recreate(path / name, inner);
    inner = inode_at(path / name);
  }
}

void Disk::settle(bool are_copies) {
  if (are_copies) inodes_.clear();
  write_back(root_, 1);
}

int Disk::next_boot_id() {
  static int boots = 0;
  return ++boots;
}

void Disk::cut_power(double keep) {
  boot_id = next_boot_id();
  write_back(root_, keep);
  const auto top = inode_at(root_);
  fs::remove_all(root_);
  inodes_.clear();
  recreate(root_, top);
}

}  // namespace varve::simos
