#include "storage/file_access.hpp"

#include <array>
#include <charconv>
#include <string_view>
#include <utility>

#include "platform/platform.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr mode_t read_write_bits = 0666;
constexpr mode_t permission_bits = 07777;

// O_NONBLOCK kept the open from waiting on a FIFO. Regular files do not need it.
Result<Descriptor> only_regular(Descriptor fd, const std::string& path) {
  const int type = platform::file_type(fd.get());
  if (type < 0) return failure(path, "stat");
  if (type == S_IFDIR) return system_error(EISDIR, path + ": open");
  if (type != S_IFREG) return system_error(ENOTSUP, path + ": open: not a regular file");
  if (::fcntl(fd.get(), F_SETFL, 0) != 0) return failure(path, "open");
  return fd;
}

std::optional<struct stat> regular_file(const Directory& directory, std::string_view name) {
  const auto status = status_at(directory, std::string(name));
  return status && S_ISREG(status->st_mode) ? status : std::nullopt;
}

// Returns whether the file has that group, and that user if one is given. Calls fchown only to change
// something, because a sandbox may end the process at that call.
bool set_owner(const Descriptor& fd, std::optional<uid_t> user, gid_t group) {
  struct stat now {};
  if (::fstat(fd.get(), &now) == 0 && now.st_gid == group &&
      now.st_uid == user.value_or(now.st_uid))
    return true;
  return ::fchown(fd.get(), user.value_or(static_cast<uid_t>(-1)), group) == 0;
}

// Files that root creates in another user's log must not lock that user out.
void give_to_log_owner(const Directory& directory, const Descriptor& fd, std::string_view name) {
  if (::geteuid() != 0) return;
  auto owner = name == lock_name ? std::nullopt : regular_file(directory, lock_name);
  if (!owner) owner = status_at(directory, ".");
  // This fails if the file system has no owners, or maps root to nobody.
  if (owner) set_owner(fd, owner->st_uid, owner->st_gid);
}

// The mode is looked up for every new file, so that chmod and chgrp also hold while the writer
// runs.
Result<void> set_access(const Directory& directory, const Descriptor& fd, const std::string& name) {
  give_to_log_owner(directory, fd, name);
  auto model = regular_file(directory, manifest_name);
  if (!model && name != lock_name) model = regular_file(directory, lock_name);
  mode_t mode = model ? (model->st_mode & read_write_bits) | default_file_mode : default_file_mode;
  if (directory.file_mode) mode = static_cast<mode_t>(*directory.file_mode);
  if (model && (mode & S_IRWXG) != 0) {
    const auto parent = status_at(directory, ".");
    const bool inherits_group = parent && (parent->st_mode & S_ISGID) != 0;
    const bool same_group = inherits_group || set_owner(fd, std::nullopt, model->st_gid);
    // The operator granted access to one group, which must not pass to another.
    if (!same_group && !directory.file_mode) mode &= ~mode_t{S_IRWXG};
  }
  // A file system without modes returns EPERM.
  if (::fchmod(fd.get(), mode) != 0 && errno != EPERM)
    return failure(directory.path_of(name), "chmod");
  return {};
}

}  // namespace

Result<void> check_file_mode(std::optional<std::uint32_t> mode) {
  if (!mode || ((*mode & ~std::uint32_t{read_write_bits}) == 0 &&
                (*mode & default_file_mode) == default_file_mode))
    return {};
  std::array<char, 12> digits{};
  char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), *mode, 8).ptr;
  return Error(Errc::invalid_argument,
               "file_mode is 0" + std::string(digits.data(), end) +
                   "; it must include 0600 and set no bits outside 0666, for example 0640 (octal)");
}

mode_t directory_mode_for(std::optional<std::uint32_t> mode) noexcept {
  const auto files = static_cast<mode_t>(mode.value_or(default_file_mode));
  return files | (files & 0444U) >> 2U;
}

Result<Descriptor> open_existing(const Directory& directory, const std::string& name, int flags) {
  Descriptor fd = open_at(directory, name, flags);
  if (!fd) return failure(directory.path_of(name), "open");
  return only_regular(std::move(fd), directory.path_of(name));
}

Result<Descriptor> create_file(const Directory& directory, const std::string& name) {
  const std::string path = directory.path_of(name);
  Descriptor fd = open_at(directory, name, O_RDWR | O_CREAT | O_EXCL);
  if (!fd) return failure(path, "create");
  if (auto set = set_access(directory, fd, name); !set) return set.error();
  return only_regular(std::move(fd), path);
}

Result<Descriptor> open_or_create(const Directory& directory, const std::string& name) {
  // Another process may delete or create the file between the two calls.
  for (int attempt = 0; attempt < 16; ++attempt) {
    auto created = create_file(directory, name);
    if (created || created.error().code() != std::errc::file_exists) return created;
    auto opened = open_existing(directory, name, O_RDWR);
    if (opened || !is_missing(opened.error())) return opened;
  }
  return system_error(EAGAIN, directory.path_of(name) + ": create");
}

Result<void> apply_file_mode(const Directory& directory, const std::string& name) {
  const auto status = regular_file(directory, name);
  if (!directory.file_mode || !status || (status->st_mode & permission_bits) == directory.file_mode)
    return {};
  // Through a descriptor, because fchmodat follows symbolic links.
  const Descriptor fd = open_at(directory, name, O_RDONLY);
  if (fd && ::fchmod(fd.get(), static_cast<mode_t>(*directory.file_mode)) == 0) return {};
  if (errno == EPERM || errno == EACCES || errno == ENOENT) return {};
  return failure(directory.path_of(name), "chmod");
}

void give_to_parent_owner(const Directory& directory) {
  struct stat open {};
  struct stat named {};
  // The parent's owner could have put a link in its place.
  if (::geteuid() != 0 || ::fstat(directory.fd.get(), &open) != 0 ||
      ::lstat(directory.path.c_str(), &named) != 0 || !same_file(open, named))
    return;
  if (const auto parent = status_at(directory, ".."))
    set_owner(directory.fd, parent->st_uid, parent->st_gid);
}

void apply_directory_mode(const Directory& directory) noexcept {
  struct stat status {};
  if (!directory.file_mode || ::fstat(directory.fd.get(), &status) != 0) return;
  const mode_t now = status.st_mode & permission_bits;
  const mode_t wanted = now | directory_mode_for(directory.file_mode);
  if (wanted != now) (void)::fchmod(directory.fd.get(), wanted);  // it may be another user's
}

}  // namespace varve::inline v0::detail
