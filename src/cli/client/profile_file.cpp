#include "profile_file.hpp"

#include <dirent.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include <fmt/format.h>

#include "client.hpp"
#include "common/text_file.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

constexpr int profiles_version = 1;

// Empty if the user has no home.
std::filesystem::path profiles_path() {
  const std::filesystem::path config = environment_value("XDG_CONFIG_HOME");
  if (config.is_absolute()) return config / "varve/profiles.json";
  const std::filesystem::path home = environment_value("HOME");
  return home.empty() ? home : home / ".config/varve/profiles.json";
}

Error profiles_error(const std::filesystem::path& path, std::string_view why) {
  return broker_error(fmt::format("cannot use the profiles in {}: {}", path.string(), why));
}

Error profiles_io_error(const std::filesystem::path& path) {
  return profiles_error(path, std::generic_category().message(errno));
}

Result<Profiles> decode_profiles(const std::filesystem::path& path, nlohmann::json json) {
  const auto is_profile = [](const nlohmann::json& one) {
    return one.is_object() && one.contains("broker") &&
           std::all_of(one.begin(), one.end(), [](const auto& value) { return value.is_string(); });
  };
  constexpr std::string_view invalid = "it is not a valid file of profiles; repair or delete it";
  if (!json.is_object() || !json["version"].is_number()) return profiles_error(path, invalid);
  if (json["version"] != profiles_version)
    return profiles_error(path, "it has version " + json["version"].dump() + "; upgrade varve");
  const nlohmann::json& all = json["profiles"];
  if (!json["current"].is_string() || !all.is_object() ||
      !std::all_of(all.begin(), all.end(), is_profile))
    return profiles_error(path, invalid);
  return Profiles{json["current"].get<std::string>(), all.get<std::map<std::string, Profile>>()};
}

Result<void> replace_privately(const std::filesystem::path& path, std::string_view content) {
  std::string temporary = path.string() + ".XXXXXX";
  const int file = ::mkstemp(temporary.data());  // with mode 600
  if (file < 0) return profiles_io_error(path);
  Result<void> done;
  errno = ENOSPC;  // a short write sets none
  if (::write(file, content.data(), content.size()) != std::ssize(content) || ::fsync(file) != 0 ||
      ::rename(temporary.c_str(), path.c_str()) != 0) {
    done = profiles_io_error(path);
    ::unlink(temporary.c_str());
  }
  ::close(file);
  return done;
}

}  // namespace

std::string environment_value(const char* name) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<Profile> Profiles::find(const std::string& name) const {
  if (all.contains(name)) return all.at(name);
  return broker_error(fmt::format("there is no profile '{}'; see 'varve profile list'", name));
}

Result<Profiles> load_profiles() {
  const std::filesystem::path path = profiles_path();
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0) {
    // A service account may have inherited the HOME of another user.
    if (errno == ENOENT || errno == ENOTDIR || errno == EACCES) return Profiles();
    return profiles_io_error(path);
  }
  if (!S_ISREG(status.st_mode)) return profiles_error(path, "it is not a file; remove it");
  // The file decides where a password is sent.
  if ((status.st_mode & (S_IWGRP | S_IWOTH)) != 0)
    return profiles_error(path, "other users can change it; check it, then run 'chmod 600' on it");
  const auto text = common::read_text_file(path);
  if (!text) return broker_error("cannot use the profiles: " + text.error().context());
  return decode_profiles(path, nlohmann::json::parse(*text, nullptr, false));
}

Result<void> change_profiles(const std::function<Result<void>(Profiles&)>& change) {
  if (profiles_path().empty())
    return broker_error("there is no place for profiles; set HOME or XDG_CONFIG_HOME");
  std::error_code error;
  // A symbolic link to the file stays in place.
  const std::filesystem::path path = std::filesystem::weakly_canonical(profiles_path(), error);
  const std::filesystem::path folder = path.parent_path();
  if (!error) std::filesystem::create_directories(folder.parent_path(), error);
  if (error) return profiles_error(profiles_path(), error.message());
  if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST) return profiles_io_error(path);
  const Owned<DIR, ::closedir> locked(::opendir(folder.c_str()));
  const int descriptor = locked ? ::dirfd(locked.get()) : -1;
  if (descriptor < 0 || ::flock(descriptor, LOCK_EX) != 0) return profiles_io_error(path);
  Result<Profiles> profiles = load_profiles();
  if (!profiles) return profiles.error();
  VARVE_CLI_TRY(change(*profiles));
  const Json json = {
      {"version", profiles_version}, {"current", profiles->current}, {"profiles", profiles->all}};
  VARVE_CLI_TRY(replace_privately(path, json.dump(2) + '\n'));
  if (::fsync(descriptor) != 0) return profiles_io_error(path);
  return {};
}

}  // namespace varve::cli
