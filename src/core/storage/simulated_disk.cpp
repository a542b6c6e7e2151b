#include "storage/simulated_disk.hpp"

#include <algorithm>

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {
namespace {

// Copies bytes that other threads may be storing into, as the kernel does when it writes them back.
// That this is a race is what happens to a real page too, so no sanitizer shall mind.
__attribute__((no_sanitize("thread"))) void copy_shared(const std::byte* from,
                                                        std::span<std::byte> to) {
  const auto* const words = reinterpret_cast<const volatile std::uint64_t*>(from);
  std::size_t done = 0;
  for (; done + sizeof(std::uint64_t) <= to.size(); done += sizeof(std::uint64_t)) {
    const std::uint64_t word = words[done / sizeof(std::uint64_t)];
    __builtin_memcpy(to.data() + done, &word, sizeof word);
  }
  for (; done < to.size(); ++done) to[done] = static_cast<const volatile std::byte*>(from)[done];
}

}  // namespace

// ---- one file ----------------------------------------------------------------------------------

void Inode::add_window(const void* owner, const std::byte* data, std::size_t size) {
  const std::lock_guard lock(mutex_);
  windows_.push_back({owner, data, size});
}

void Inode::remove_window(const void* owner) {
  const std::lock_guard lock(mutex_);
  std::erase_if(windows_, [&](const Window& window) {
    if (window.owner != owner) return false;
    image_.changed(0, window.size, false);
    return true;
  });
}

void Inode::changed(std::uint64_t begin, std::uint64_t end, bool rewritten) {
  const std::lock_guard lock(mutex_);
  image_.changed(begin, end, rewritten);
}

void Inode::truncated(std::uint64_t size) {
  const std::lock_guard lock(mutex_);
  image_.truncated(size);
}

void Inode::evicted(std::uint64_t begin, std::uint64_t end) noexcept {
  const std::lock_guard lock(mutex_);
  image_.evicted(begin, end);
}

Result<void> Inode::synced(bool success) {
  const std::lock_guard lock(mutex_);
  if (reader_ == nullptr) return {};  // only ever opened for reading
  VARVE_TRY_ASSIGN(const SimulatedFile::Seen seen, look());
  return success ? image_.synced(seen) : image_.sync_failed(seen);
}

void Inode::show_medium(std::uint64_t position, std::span<std::byte> bytes) {
  const std::lock_guard lock(mutex_);
  image_.show_medium(position, bytes);
}

Result<SimulatedFile::Seen> Inode::look() {
  if (reader_ == nullptr) return system_error(EIO, "the simulated disk could not reopen a file");
  for (const Window& window : windows_) image_.changed(0, window.size, false);
  VARVE_TRY_ASSIGN(const std::uint64_t size, reader_->size());
  return SimulatedFile::Seen{.size = size,
                             .read = [this, size](auto number, SimulatedFile::Page& out) {
                               return read_page(size, number, out);
                             }};
}

Result<void> Inode::read_page(std::uint64_t size, std::uint64_t number,
                              SimulatedFile::Page& out) const {
  const std::uint64_t begin = number * out.size();
  const auto bytes = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), size - begin));
  const auto window = std::find_if(windows_.begin(), windows_.end(), [&](const Window& candidate) {
    return candidate.size >= begin + bytes;
  });
  if (window != windows_.end()) {
    copy_shared(window->data + begin, std::span(out).first(bytes));
  } else if (auto got = reader_->read_at({begin}, std::span(out).first(bytes)); !got) {
    return got.error();
  }
  std::fill(out.begin() + static_cast<std::ptrdiff_t>(bytes), out.end(), std::byte{0});
  return {};
}

// Takes all of the file as durable.
Result<void> Inode::load(std::unique_ptr<StorageFile> reader) {
  reader_ = std::move(reader);
  VARVE_TRY_ASSIGN(const SimulatedFile::Seen seen, look());
  return image_.load(seen);
}

// ---- all of them -------------------------------------------------------------------------------

void SimulatedDisk::NameChange::apply(Names& names) const {
  const auto old = names.find(from);
  if (old != names.end() && old->second == inode) names.erase(old);
  if (to.empty()) return;
  // Had an earlier change been lost, the file would now have two names.
  std::erase_if(names, [this](const auto& entry) { return entry.second == inode; });
  names[to] = inode;
}

// Of a file that the inner storage has under that name.
std::shared_ptr<Inode> SimulatedDisk::find(std::string_view name) {
  auto& inode = names_[std::string(name)];
  if (inode == nullptr) {
    inode = new_shared<Inode>(std::string(name));
    durable_names_[std::string(name)] = inode;
  }
  return inode;
}

// From here on the durable bytes are remembered. Nothing has been changed before.
Result<void> SimulatedDisk::track(Inode& inode) {
  if (inode.tracked_) return {};
  VARVE_TRY_ASSIGN(auto reader, inner_->open(inode.name_, OpenMode::read));
  const std::lock_guard lock(inode.mutex_);
  VARVE_TRY(inode.load(std::move(reader)));
  inode.tracked_ = true;
  return {};
}

// Null where there is no file.
Result<std::shared_ptr<Inode>> SimulatedDisk::track(std::string_view name) {
  const auto entry = inner_->stat(name);
  if (!entry && is_missing(entry.error())) return std::shared_ptr<Inode>();
  if (!entry) return entry.error();
  if (entry->kind != FileKind::file) return std::shared_ptr<Inode>();
  std::shared_ptr<Inode> inode = find(name);
  VARVE_TRY(track(*inode));
  return inode;
}

Result<std::unique_ptr<StorageFile>> SimulatedDisk::open(std::string_view name, OpenMode mode,
                                                         std::shared_ptr<Inode>& inode) {
  if (mode == OpenMode::read) {
    auto file = inner_->open(name, mode);
    if (file) inode = find(name);
    return file;
  }
  VARVE_TRY_ASSIGN(inode, track(name));
  auto file = inner_->open(name, mode);
  if (!file) return file;
  if (inode != nullptr) {
    if (mode == OpenMode::create) inode->truncated(0);
    return file;
  }
  VARVE_TRY_ASSIGN(inode, add(name));
  return file;
}

Result<std::shared_ptr<Inode>> SimulatedDisk::add(std::string_view name) {
  auto inode = new_shared<Inode>(std::string(name));
  names_[inode->name_] = inode;
  unsynced_.push_back({.from = {}, .to = inode->name_, .inode = inode});
  VARVE_TRY(track(*inode));
  return inode;
}

Result<void> SimulatedDisk::rename(std::string_view from, std::string_view to) {
  VARVE_TRY_ASSIGN(const auto moved, track(from));
  VARVE_TRY(track(to));  // what had that name may have it again after a loss of power
  if (auto done = inner_->rename(from, to); !done || from == to || moved == nullptr) return done;
  const NameChange change{.from = std::string(from), .to = std::string(to), .inode = moved};
  change.apply(names_);
  change.inode->name_ = change.to;
  unsynced_.push_back(change);
  return {};
}

Result<void> SimulatedDisk::remove(std::string_view name) {
  VARVE_TRY_ASSIGN(const auto removed, track(name));
  if (auto done = inner_->remove(name); !done || removed == nullptr) return done;
  const NameChange change{.from = std::string(name), .to = {}, .inode = removed};
  change.apply(names_);
  unsynced_.push_back(change);
  return {};
}

Result<void> SimulatedDisk::sync_names() {
  VARVE_TRY(inner_->sync_names());
  durable_names_ = names_;
  unsynced_.clear();
  return {};
}

// The inode's own reader is closed meanwhile, because it would count as another user.
Result<bool> SimulatedDisk::resize_if_exclusive(Inode& inode, StorageFile& file,
                                                std::uint64_t size) {
  const auto named = names_.find(inode.name_);
  if (named == names_.end() || named->second.get() != &inode) return false;
  VARVE_TRY_ASSIGN(const std::uint64_t before, file.size());
  const std::lock_guard lock(inode.mutex_);
  inode.reader_.reset();
  auto resized = file.resize_if_exclusive(size);
  if (resized.value_or(false)) inode.image_.evicted(0, UINT64_MAX);
  if (resized.value_or(false) && size < before) inode.image_.truncated(size);
  VARVE_TRY_ASSIGN(inode.reader_, inner_->open(inode.name_, OpenMode::read));
  return resized;
}

// The names that a loss of power leaves.
SimulatedDisk::Names SimulatedDisk::names_after(const Dice& dice) const {
  Names left = durable_names_;
  for (std::size_t i = 0; i < unsynced_.size(); ++i) {
    const NameChange& change = unsynced_[i];
    if (dice.about(change.from + "/" + change.to).roll(i)) change.apply(left);
  }
  return left;
}

Result<void> SimulatedDisk::cut_power(const Dice& dice) {
  const Names left = names_after(dice);
  const Names seen = std::exchange(names_, {});
  durable_names_.clear();
  unsynced_.clear();
  for (const auto& [name, inode] : left) {
    if (!inode->tracked_) continue;
    const std::lock_guard lock(inode->mutex_);
    VARVE_TRY_ASSIGN(const SimulatedFile::Seen bytes, inode->look());
    VARVE_TRY(inode->image_.cut(bytes, dice.about(name)));
  }
  // New files take the place of the old ones, so that stores into their mappings go nowhere.
  for (const auto& [name, inode] : seen)
    if (inode->tracked_) VARVE_TRY(inner_->remove(name));
  for (const auto& [name, inode] : left)
    if (inode->tracked_) VARVE_TRY(inode->image_.write_to(*inner_, name));
  return inner_->sync_names();
}

Result<void> SimulatedDisk::copy_medium(const Dice& dice, StorageBackend& medium) const {
  for (const auto& [name, inode] : names_after(dice)) {
    if (!inode->tracked_) continue;
    const std::lock_guard lock(inode->mutex_);
    VARVE_TRY_ASSIGN(const SimulatedFile::Seen seen, inode->look());
    SimulatedFile image = inode->image_;
    VARVE_TRY(image.cut(seen, dice.about(name)));
    VARVE_TRY(image.write_to(medium, name));
  }
  VARVE_TRY(copy_untracked(medium));
  return medium.sync_names();
}

// Of the files that were not touched nothing is unsynced.
Result<void> SimulatedDisk::copy_untracked(StorageBackend& to) const {
  VARVE_TRY_ASSIGN(const auto entries, inner_->list());
  for (const FileEntry& entry : entries) {
    const auto known = names_.find(entry.name);
    if (entry.kind != FileKind::file || (known != names_.end() && known->second->tracked_))
      continue;
    Inode inode(entry.name);
    VARVE_TRY_ASSIGN(auto reader, inner_->open(entry.name, OpenMode::read));
    VARVE_TRY(inode.load(std::move(reader)));
    VARVE_TRY(inode.image_.write_to(to, entry.name));
  }
  return {};
}

// A file that has lost its name stays open, because a power loss can bring the name back.
Result<std::shared_ptr<Inode>> SimulatedDisk::copy_tracked(Inode& inode, StorageBackend& to) const {
  const auto named = names_.find(inode.name_);
  const bool has_name = named != names_.end() && named->second.get() == &inode;
  std::string name = inode.name_;
  while (!has_name && to.stat(name)) name += '~';

  const std::lock_guard lock(inode.mutex_);
  VARVE_TRY_ASSIGN(const SimulatedFile::Seen seen, inode.look());
  SimulatedFile visible;
  VARVE_TRY(visible.load(seen));
  VARVE_TRY(visible.write_to(to, name));
  auto copy = new_shared<Inode>(inode.name_);
  VARVE_TRY_ASSIGN(copy->reader_, to.open(name, OpenMode::read));
  copy->image_ = inode.image_;
  copy->tracked_ = true;
  if (!has_name) VARVE_TRY(to.remove(name));
  return copy;
}

Result<void> SimulatedDisk::copy_to(SimulatedDisk& copy) const {
  copy.names_ = names_;
  copy.durable_names_ = durable_names_;
  copy.unsynced_ = unsynced_;
  std::map<const Inode*, std::shared_ptr<Inode>> copies;
  const auto replace = [&](std::shared_ptr<Inode>& inode) -> Result<void> {
    std::shared_ptr<Inode>& made = copies[inode.get()];
    if (made == nullptr) {
      VARVE_TRY_ASSIGN(made, copy_tracked(*inode, *copy.inner_));
    }
    inode = made;
    return {};
  };
  for (Names* const names : {&copy.names_, &copy.durable_names_}) {
    std::erase_if(*names, [](const auto& entry) { return !entry.second->tracked_; });
    for (auto& [name, inode] : *names) VARVE_TRY(replace(inode));
  }
  for (NameChange& change : copy.unsynced_) VARVE_TRY(replace(change.inode));
  return copy_untracked(*copy.inner_);
}

void SimulatedDisk::flipped(std::string_view name, std::uint64_t bit) {
  const auto found = names_.find(name);
  if (found == names_.end() || !found->second->tracked_) return;
  const std::lock_guard lock(found->second->mutex_);
  found->second->image_.flip(bit);
}

}  // namespace varve::inline v0::detail
