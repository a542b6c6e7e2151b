// A small log-structured merge store for log entries, with varve as its write-ahead log (WAL).
//
// An entry goes to the WAL and then into a sorted memtable. A full memtable is flushed to an
// immutable sorted file, after which its part of the WAL is deleted. A query merges a time range
// from the memtable and all files. After a crash, the WAL rebuilds the memtable.
//
//   echo '{"timestamp": 1000, "level": "warn", "message": "slow", "metadata": {"ms": 950}}' |
//     lsm_store DIR write       # prints each entry's sequence number once it is durable
//   lsm_store DIR read 0 2000   # prints the entries of [0, 2000) in order of time
//
// A production store would also checksum its sorted files and merge them in the background.
#include <algorithm>
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <exception>
#include <filesystem>
#include <iostream>
#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>
#include <varve/varve.hpp>

namespace {

using nlohmann::json;

struct Entry {
  std::int64_t timestamp = 0;  // milliseconds since 1970; entries may arrive in any order
  std::string level;
  std::string message;
  json metadata = json::object();
};

// The sequence number is the entry's offset in the WAL. It orders entries with the same timestamp.
struct Key {
  std::int64_t timestamp = 0;
  std::uint64_t sequence = 0;

  friend auto operator<=>(const Key&, const Key&) = default;
};

using Rows = std::map<Key, std::string>;  // the values are JSON: level, message and metadata

// An immutable file: the number of rows, one Slot for each in order of their keys, then the values.
class SortedFile {
 public:
  // The rename is the commit point, so a crash never leaves a partial file under `name`.
  static void write(varve::StorageBackend& directory, const std::string& name, const Rows& rows) {
    const std::uint64_t count = rows.size();
    std::string content(slot_position(count), '\0');
    std::memcpy(content.data(), &count, sizeof count);
    std::uint64_t i = 0;
    for (const auto& [key, value] : rows) {
      const Slot slot{key, content.size(), value.size()};
      std::memcpy(content.data() + slot_position(i++), &slot, sizeof slot);
      content += value;
    }
    const auto file = directory.open("flush.tmp", varve::OpenMode::create).value();
    file->write_at({0}, varve::bytes(content)).value();
    file->sync().value();
    directory.rename("flush.tmp", name).value();
    directory.sync_names().value();
  }

  SortedFile(varve::StorageBackend& directory, const std::string& name)
      : file_(directory.open(name, varve::OpenMode::read).value()) {
    read(0, &count_, sizeof count_);
  }

  // Adds the rows of [from, until) to `found`.
  void scan(Key from, Key until, Rows& found) const {
    std::uint64_t at = 0;  // binary search for the first row that is not before `from`
    for (std::uint64_t end = count_; at < end;) {
      const std::uint64_t middle = at + (end - at) / 2;
      if (slot(middle).key < from) {
        at = middle + 1;
      } else {
        end = middle;
      }
    }
    for (; at < count_; ++at) {
      const Slot row = slot(at);
      if (row.key >= until) return;
      std::string& value = found[row.key];
      value.resize(row.size);
      read(row.position, value.data(), value.size());
    }
  }

 private:
  struct Slot {
    Key key;
    std::uint64_t position = 0;
    std::uint64_t size = 0;
  };

  static std::uint64_t slot_position(std::uint64_t i) { return sizeof count_ + i * sizeof(Slot); }

  Slot slot(std::uint64_t i) const {
    Slot slot;
    read(slot_position(i), &slot, sizeof slot);
    return slot;
  }

  void read(std::uint64_t position, void* to, std::size_t size) const {
    if (file_->read_at({position}, {static_cast<std::byte*>(to), size}).value() != size)
      throw std::runtime_error("a sorted file is truncated");
  }

  std::unique_ptr<varve::StorageFile> file_;
  std::uint64_t count_ = 0;
};

class Store {
 public:
  // The WAL's lock keeps other processes out of the whole store.
  explicit Store(const std::filesystem::path& path)
      : directory_(varve::open_file_storage(path, /*create=*/true).value()),
        wal_(varve::Log::open(path / "wal").value()) {
    // A killed process may have renamed a file without making its name durable.
    directory_->sync_names().value();
    // Each file is named after the WAL offset at which it ends.
    varve::Offset flushed;
    const std::vector<varve::FileEntry> entries = directory_->list().value();
    for (const varve::FileEntry& entry : entries) {
      if (!entry.name.ends_with(".sorted")) continue;
      files_.emplace_back(*directory_, entry.name);
      flushed = std::max(flushed, varve::Offset{std::stoull(entry.name)});
    }
    varve::Reader reader = wal_.reader(flushed);
    for (const varve::RecordView& record : reader) {
      const Key key{record.timestamp.time_since_epoch().count(), record.offset.value};
      memtable_.emplace(key, varve::text(record.value.value()));
    }
    reader.status().value();
  }

  // Returns the entry's sequence number once it is durable.
  std::uint64_t put(const Entry& entry) {
    if (memtable_.size() >= memtable_rows_max) flush();
    const std::string value =
        json{{"level", entry.level}, {"message", entry.message}, {"metadata", entry.metadata}}
            .dump();
    const varve::Timestamp time{std::chrono::milliseconds(entry.timestamp)};
    const varve::Offset offset =
        wal_.append({.value = varve::bytes(value), .timestamp = time}).value();
    memtable_.emplace(Key{entry.timestamp, offset.value}, value);
    return offset.value;
  }

  // Returns the entries with a timestamp in [from, until).
  Rows range(std::int64_t from, std::int64_t until) const {
    if (from >= until) return {};
    Rows found(memtable_.lower_bound({from}), memtable_.lower_bound({until}));
    for (const SortedFile& file : files_) file.scan({from}, {until}, found);
    return found;
  }

 private:
  static constexpr std::size_t memtable_rows_max = 200;  // small, so that flushes are easy to see

  // A crash between these steps is harmless: recovery skips the records that a file contains.
  void flush() {
    const varve::Offset end = wal_.roll().value();  // so that whole segments can be deleted
    const std::string name = std::to_string(end.value) + ".sorted";
    SortedFile::write(*directory_, name, memtable_);
    files_.emplace_back(*directory_, name);
    memtable_.clear();
    wal_.truncate_prefix(end).value();
  }

  std::shared_ptr<varve::StorageBackend> directory_;
  varve::Log wal_;
  std::vector<SortedFile> files_;
  Rows memtable_;
};

Entry parse_entry(const std::string& line) {
  const json input = json::parse(line);
  const auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  return {input.value("timestamp", std::int64_t{now.time_since_epoch().count()}),
          input.value("level", "info"), input.at("message").get<std::string>(),
          input.value("metadata", json::object())};
}

}  // namespace

int main(int argc, char** argv) try {
  const std::string_view command = argc > 2 ? argv[2] : "";
  if (command == "write" && argc == 3) {
    Store store(argv[1]);
    for (std::string line; std::getline(std::cin, line);)
      if (!line.empty()) std::cout << store.put(parse_entry(line)) << '\n' << std::flush;
  } else if (command == "read" && argc == 5) {
    for (const auto& [key, value] :
         Store(argv[1]).range(std::stoll(argv[3]), std::stoll(argv[4]))) {
      json entry = json::parse(value);
      entry["timestamp"] = key.timestamp;
      entry["sequence"] = key.sequence;
      std::cout << entry << '\n';
    }
  } else {
    std::cerr << "usage: lsm_store DIR write < JSON_LINES\n"
                 "       lsm_store DIR read FROM_MS UNTIL_MS\n";
    return 2;
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "lsm_store: " << error.what() << '\n';
  return 1;
}
