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

struct stat status_of(int fd) {
  struct stat status {};
  ::fstat(fd, &status);
  return status;
}

fs::path path_of_descriptor(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

std::string contents_of(int fd) {
  if ((::fcntl(fd, F_GETFL) & O_ACCMODE) == O_WRONLY)
    return simos::contents_of(path_of_descriptor(fd));
  std::string bytes(static_cast<std::size_t>(status_of(fd).st_size), '\0');
  if (VARVE_REAL(pread)(fd, bytes.data(), bytes.size(), 0) != std::ssize(bytes))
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
  scheduler().wake(&inodes_);
  scheduler().sleep(10us);  // so that a crash can separate two changes
  while (hangs) scheduler().sleep(100ms);
  if (std::exchange(fails_once, false) || has_failed) return EIO;
  if (!needs_space) return 0;
  return is_full ? ENOSPC : growth_error;
}

std::string Disk::Inode::durable_page(std::size_t position, std::size_t size) const {
  std::string page = durable.bytes.substr(std::min(position, durable.bytes.size()), size);
  page.resize(size);
  return page;
}

void Disk::Inode::make_durable(const std::string& from, std::size_t begin, std::size_t end) {
  durable.bytes.resize(std::max(durable.bytes.size(), end));
  from.copy(&durable.bytes[begin], end - begin, begin);
}

// A store through a mapping shows only as a change of the page.
void Disk::Inode::leave_out_lost_pages(std::string& cached) {
  std::erase_if(lost_pages, [&](const auto& lost) {
    const auto& [at, page] = lost;
    if (at >= cached.size() || cached.compare(at, page_bytes, page) != 0) return true;
    cached.replace(at, page.size(), durable_page(at, page.size()));
    return false;
  });
}

int Disk::note_written(int fd, std::size_t position, std::size_t size, bool is_synced) {
  const auto written = inode(status_of(fd).st_ino);
  const std::size_t first = position / page_bytes * page_bytes;
  written->lost_pages.erase(written->lost_pages.lower_bound(first),
                            written->lost_pages.lower_bound(position + size));
  if (!is_synced) return 0;
  scheduler().wake(this);
  scheduler().sleep(scheduler().vary(sync_latency));
  if (const int error = admit_change(false)) return error;
  const std::string now = contents_of(fd);
  const std::size_t end =
      std::min(now.size(), (position + size + page_bytes - 1) / page_bytes * page_bytes);
  if (end <= first) return 0;
  written->synced_writes.emplace_back(first, end);
  written->make_durable(now, first, end);
  written->version = ++versions_;
  return 0;
}

void Disk::bypass_cache(int fd, std::size_t position, std::span<char> read) {
  const auto file = inode(status_of(fd).st_ino);
  if (file->lost_pages.empty()) return;
  std::string bytes = contents_of(fd);
  file->leave_out_lost_pages(bytes);
  bytes.copy(read.data(), read.size(), position);
}

void Disk::evict_lost_pages() {
  for (const auto& entry : fs::recursive_directory_iterator(root_)) {
    const auto file = inode_at(entry.path());
    if (file->lost_pages.empty()) continue;
    std::string bytes = contents_of(entry.path());
    file->leave_out_lost_pages(bytes);
    file->lost_pages.clear();
    std::ofstream(entry.path(), std::ios::binary) << bytes;
  }
}

int Disk::sync(int fd) {
  struct stat status {};
  if (::fstat(fd, &status) != 0) return errno;
  const auto synced = inode(status.st_ino);
  const Time began = scheduler().read_clock();
  Contents contents =
      S_ISDIR(status.st_mode) ? cached(path_of_descriptor(fd), true) : Contents{contents_of(fd)};
  const std::size_t earlier_writes = synced->synced_writes.size();
  synced->leave_out_lost_pages(contents.bytes);
  scheduler().wake(this);
  scheduler().sleep(scheduler().vary(sync_latency));
  if (const int error = admit_change(false)) {
    for (std::size_t at = 0; at < contents.bytes.size(); at += page_bytes) {
      std::string page = contents.bytes.substr(at, page_bytes);
      if (page != synced->durable_page(at, page.size()) && !scheduler().random().one_in(4))
        synced->lost_pages[at] = std::move(page);
    }
    return error;
  }
  if (began > synced->synced_at) {
    synced->synced_at = began;
    std::swap(synced->durable, contents);
    for (const auto& [begin, end] : std::span(synced->synced_writes).subspan(earlier_writes))
      synced->make_durable(contents.bytes, begin, end);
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

void Disk::write_back(const std::shared_ptr<Inode>& stored, const fs::path& path,
                      const Luck& is_kept) {
  constexpr std::size_t sector_bytes = 512;
  if (path.empty() && !stored->is_directory) return;
  Contents now = path.empty() ? Contents() : cached(path, stored->is_directory);
  stored->version = ++versions_;
  stored->durable.names = surviving_names(stored->durable.names, now.names, is_kept);
  for (const auto& kept : stored->durable.names) {
    const auto named = std::ranges::find(now.names, kept.second, &Names::value_type::second);
    write_back(kept.second, named != now.names.end() ? path / named->first : fs::path(), is_kept);
  }
  stored->leave_out_lost_pages(now.bytes);
  std::string& bytes = stored->durable.bytes;
  if (is_kept()) bytes.resize(now.bytes.size());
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
  copy->lost_pages.clear();
  for (auto& [name, inner] : copy->durable.names) {
    recreate(path / name, inner);
    inner = inode_at(path / name);
  }
}

void Disk::settle(bool are_copies) {
  if (are_copies) inodes_.clear();
  write_back(inode_at(root_), root_, [] { return true; });
}

int Disk::next_boot_id() {
  static int boots = 0;
  return ++boots;
}

void Disk::cut_power(double keep) {
  boot_id = next_boot_id();
  lose_cache(keep);
}

void Disk::lose_cache(double keep) {
  ++mount_id;
  const auto top = inode_at(root_);
  write_back(top, root_, [keep] { return scheduler().random().fraction() < keep; });
  fs::remove_all(root_);
  inodes_.clear();
  recreate(root_, top);
}

}  // namespace varve::simos
