#include "cluster_sim/synced_logs.hpp"

#include <fstream>

#include "stream/format/stored_batch.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/encrypt/keys.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::cluster_sim {

std::shared_ptr<const Cipher> cipher_with_all_keys() {
  const encrypt::Key keys[] = {{1, {std::byte{1}}}, {2, {std::byte{2}}}};
  return encrypt::make_cipher(keys, 1).value();
}

SyncedLogs::SyncedLogs(fs::path scratch)
    : scratch_(std::move(scratch)), cipher_(cipher_with_all_keys()) {}

void SyncedLogs::copy(const simos::Disk::Folder& files, const fs::path& to) {
  auto& versions = copied_[to];
  if (versions.empty()) fs::create_directories(to);
  std::erase_if(versions, [&](const auto& old) {
    return !files.contains(old.first) && fs::remove(to / old.first);
  });
  for (const auto& [name, file] : files) {
    const auto [known, is_new] = versions.emplace(name, file.version);
    if (std::exchange(known->second, file.version) != file.version || is_new)
      std::ofstream(to / name, std::ios::binary) << file.bytes;
  }
}

std::int64_t SyncedLogs::read(Node& node, const std::string& stem, std::int64_t from,
                              const std::function<void(const RecordView&)>& visit) {
  const std::string journal = "_journal";
  const auto luck = pick<double>(random_, {0, 0, 0.5, 1});
  auto folders = node.disk.survivors(
      [&](std::string_view name) {
        return name == journal || name.substr(0, name.rfind('.')) == stem;
      },
      [&] { return random_.fraction() < luck; });
  if (folders.size() == folders.count(journal)) return 0;
  const fs::path root = scratch_ / node.disk.root().filename();
  copy(folders[journal], root / journal);
  folders.erase(journal);

  Options options{.access = Access::read_only, .background = Background::manual};
  options.codecs = compress::all_codecs();
  options.codecs.push_back(stream::batch_codec());
  options.cipher = cipher_;
  std::int64_t end = 0;
  for (const auto& [name, files] : folders) {
    copy(files, root / name);
    const auto log = Log::open(root / name, options);
    if (!log) continue;
    // A writer refuses a log whose journal lacks its lease.
    const auto lacks_journal = [](const Damage& one) { return one.file == "MANIFEST"; };
    if (std::ranges::any_of(log->recovery().lost, lacks_journal)) continue;
    end = std::max(end, static_cast<std::int64_t>(log->end_offset().value));
    if (!visit) continue;
    const Offset first = std::max(log->start_offset(), Offset{static_cast<std::uint64_t>(from)});
    Reader reader = log->reader(first, {.visible = Visible::appended});
    // After damage, the reader stands behind it.
    for (Offset before = first;; before = reader.next_offset()) {
      for (const RecordView& record : reader) visit(record);
      if (reader.status() || reader.next_offset() == before) break;
    }
  }
  return end;
}

std::int64_t SyncedLogs::end_offset(Node& node, const std::string& partition) {
  return read(node, partition, 0, {});
}

Fetched SyncedLogs::records(Node& node, const std::string& partition, std::int64_t from) {
  Fetched found;
  read(node, partition, from, [&](const RecordView& record) {
    if (const auto id = id_of(record)) found.emplace_hint(found.end(), record.offset.value, *id);
  });
  return found;
}

bool SyncedLogs::has_commit_marker(Node& node, const std::string& partition, std::int64_t from) {
  bool found = false;
  read(node, partition, from, [&](const RecordView& record) {
    for (const Header& header : record.headers)
      if (header.name == stream::marker_header && text(*header.value) == "commit") found = true;
  });
  return found;
}

SyncedLogs::Values SyncedLogs::table(Node& node, const std::string& folder) {
  Values values;
  read(node, folder, 0, [&](const RecordView& record) {
    if (!record.key) return;
    const std::string key(text(*record.key));
    if (record.value)
      values[key] = text(*record.value);
    else
      values.erase(key);
  });
  return values;
}

}  // namespace varve::cluster_sim
