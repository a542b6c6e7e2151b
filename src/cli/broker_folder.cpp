#include "broker_folder.hpp"

#include <string>
#include <system_error>

#include <fmt/format.h>

namespace varve::cli {
namespace {

bool holds_broker(const std::filesystem::path& directory) {
  std::error_code ignored;
  return std::filesystem::exists(directory / "_metadata" / "MANIFEST", ignored) ||
         std::filesystem::exists(directory / "_metadata" / "MANIFEST.2", ignored);
}

// A table, or a partition: TOPIC-PARTITION.ID.
bool is_broker_log_name(const std::string& name) {
  constexpr std::size_t id_size = 22;
  return name == "_metadata" || name == "_groups" || name == "_transactions" ||
         (name.size() > id_size && name[name.size() - id_size - 1] == '.');
}

}  // namespace

Result<void> refuse_broker_folder(const std::filesystem::path& directory) {
  std::error_code ignored;  // opening the log reports it
  const auto resolved = std::filesystem::canonical(directory, ignored);
  // A partition may be a symbolic link to another disk.
  auto given = std::filesystem::absolute(directory, ignored).lexically_normal();
  if (!given.has_filename()) given = given.parent_path();
  const auto is_broker_log = [](const std::filesystem::path& path) {
    return is_broker_log_name(path.filename()) && holds_broker(path.parent_path());
  };
  if (!holds_broker(directory) && !is_broker_log(resolved) && !is_broker_log(given)) return {};
  return Error(Errc::invalid_argument,
               fmt::format("{} belongs to a broker, and this command would damage it; start 'varve "
                           "serve' and use 'varve produce' or 'varve topic alter'",
                           directory.string()));
}

}  // namespace varve::cli
