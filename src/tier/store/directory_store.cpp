#include "tier/store/directory_store.hpp"

#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <mutex>
#include <shared_mutex>

#include <fmt/format.h>

#include "tier/store/text.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"

namespace varve::inline v0::tier {
namespace {

// An upload in progress is "~SECONDS-RANDOM", which is not a key.
constexpr std::time_t abandoned_after_seconds = 3600;

struct KeyParts {
  explicit KeyParts(std::string_view key) {
    const std::size_t slash = key.rfind('/');
    if (slash != std::string_view::npos) folder = key.substr(0, slash);
    name = key.substr(slash + 1);
  }
  std::string folder;
  std::string name;
};

void remove_abandoned(StorageBackend& folder, std::time_t now) {
  for (const FileEntry& entry : folder.list().value_or(std::vector<FileEntry>())) {
    const auto parts = split_at(entry.name, '-');
    if (!entry.name.starts_with('~') || parts.size() != 2 || parts[1].size() != 16) continue;
    const auto started = to_number<std::time_t>(parts[0].substr(1));
    if (started && *started < now - abandoned_after_seconds) (void)folder.remove(entry.name);
  }
}

Result<void> write_durably(StorageBackend& folder, const std::string& name, const Body& body) {
  VARVE_TRY_ASSIGN(const auto file, folder.open(name, OpenMode::create));
  Position position;
  for (const Bytes part : body.parts()) {
    VARVE_TRY(file->write_at(position, part));
    position = position + part.size();
  }
  VARVE_TRY(file->sync());
  file->drop_cache();
  return {};
}

class FolderStore final : public ObjectStore {
 public:
  explicit FolderStore(FolderTree tree) : tree_(std::move(tree)) {}

  std::string describe() const override { return tree_.url; }

  Result<void> put(std::string_view key, const Body& body, const std::stop_token& stop) override {
    VARVE_TRY(begin(key, stop));
    const KeyParts parts(key);
    const std::shared_lock keep_folders(pruning_);
    VARVE_TRY_ASSIGN(const auto folder, make_folder(parts.folder));
    const std::time_t now = std::time(nullptr);
    remove_abandoned(*folder, now);
    const std::string temporary = fmt::format("~{}-{:016x}", now, random_number());
    auto written = write_durably(*folder, temporary, body);
    if (written) written = folder->rename(temporary, parts.name);
    if (written) return folder->sync_names();
    (void)folder->remove(temporary);
    return written;
  }

  Result<std::uint64_t> get(std::string_view key, const Sink& sink,
                            const std::stop_token& stop) override {
    VARVE_TRY(begin(key, stop));
    const KeyParts parts(key);
    VARVE_TRY_ASSIGN(const auto folder, open_folder(parts.folder));
    VARVE_TRY_ASSIGN(const auto file, folder->open(parts.name, OpenMode::read));
    std::vector<std::byte> buffer(256 << 10);
    for (std::uint64_t position = 0; !stop.stop_requested();) {
      VARVE_TRY_ASSIGN(const std::size_t size, file->read_at({position}, buffer));
      if (size == 0) return position;
      VARVE_TRY(sink(position, Bytes(buffer).first(size)));
      position += size;
    }
    return cancelled();
  }

  Result<std::vector<ObjectInfo>> list(std::string_view prefix,
                                       const std::stop_token& stop) override {
    const KeyParts parts(prefix);
    VARVE_TRY(begin(parts.folder.empty() ? "root" : parts.folder, stop));
    std::vector<ObjectInfo> found;
    VARVE_TRY(collect(parts.folder, parts.name, found));
    std::sort(found.begin(), found.end(),
              [](const ObjectInfo& a, const ObjectInfo& b) { return a.key < b.key; });
    return found;
  }

  Result<void> remove(std::string_view key, const std::stop_token& stop) override {
    VARVE_TRY(begin(key, stop));
    const KeyParts parts(key);
    const auto folder = open_folder(parts.folder);
    const auto removed = folder ? (*folder)->remove(parts.name) : folder.error();
    if (!removed) return detail::is_missing(removed.error()) ? Result<void>() : removed;
    VARVE_TRY((*folder)->sync_names());
    const std::unique_lock no_uploads(pruning_, std::try_to_lock);
    if (!no_uploads || !tree_.prune) return {};
    for (std::string path = parts.folder; !path.empty(); path = KeyParts(path).folder)
      tree_.prune(path);
    return {};
  }

 private:
  static Result<void> begin(std::string_view key, const std::stop_token& stop) {
    return stop.stop_requested() ? cancelled() : check_key(key);
  }

  // A missing root is an unmounted volume or a typing error, not an empty store.
  Result<std::shared_ptr<StorageBackend>> open_folder(const std::string& path) const {
    auto folder = tree_.open(path, false);
    if (folder || !detail::is_missing(folder.error())) return folder;
    if (!path.empty() && tree_.open("", false)) return folder;
    return Error(Errc::invalid_argument, tree_.url + ": the directory does not exist");
  }

  Result<std::shared_ptr<StorageBackend>> make_folder(const std::string& path) const {
    auto folder = open_folder(path);
    if (folder || !detail::is_missing(folder.error())) return folder;
    VARVE_TRY(make_folder(KeyParts(path).folder));
    return tree_.open(path, true);
  }

  Result<void> collect(const std::string& path, std::string_view name_prefix,
                       std::vector<ObjectInfo>& found) const {
    const auto folder = open_folder(path);
    const auto entries = folder ? (*folder)->list() : folder.error();
    if (!entries) return detail::is_missing(entries.error()) ? Result<void>() : entries.error();
    for (const FileEntry& entry : *entries) {
      std::string key = path.empty() ? entry.name : path + "/" + entry.name;
      if (!entry.name.starts_with(name_prefix) || !check_key(key)) continue;
      if (entry.kind == FileKind::directory) VARVE_TRY(collect(key, "", found));
      if (entry.kind != FileKind::file) continue;
      const auto status = (*folder)->stat(entry.name);
      if (status) found.push_back({std::move(key), status->size});
      if (!status && !detail::is_missing(status.error())) return status.error();
    }
    return {};
  }

  const FolderTree tree_;
  std::shared_mutex pruning_;
};

}  // namespace

std::shared_ptr<ObjectStore> make_folder_store(FolderTree tree) {
  return std::make_shared<FolderStore>(std::move(tree));
}

Result<std::shared_ptr<ObjectStore>> open_directory_store(const std::filesystem::path& root,
                                                          bool create) {
  VARVE_TRY(open_file_storage(root, create));
  std::error_code error;
  const std::filesystem::path base = std::filesystem::canonical(root, error);
  if (error) return Error(error, root.string());
  return make_folder_store(
      {"file://" + base.string(),
       [base](const std::string& path, bool make) { return open_file_storage(base / path, make); },
       [base](const std::string& path) { ::rmdir((base / path).c_str()); }});
}

}  // namespace varve::inline v0::tier
