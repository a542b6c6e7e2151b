// A log of each kind with its true state, and the harm that can come to its files.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "log/journal_machine.hpp"
#include "support/checkpoints.hpp"
#include "support/log_files.hpp"
#include "support/lone_replica.hpp"
#include "support/temp_dir.hpp"
#include "support/toy_cipher.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/values.hpp"

namespace varve::test::damaged_logs {

// What an application finds in a log. A part that it cannot read has an error instead.
struct State {
  OffsetRange offsets{};
  std::map<std::uint64_t, std::string> records{};
  std::optional<Offset> newest{};  // where a reader with newest_first begins
  std::map<std::string, Offset> pins{};
  ValueMap values{};
  std::string checkpoint{};
  std::map<std::string, Error> errors{};  // by part
};

inline State state_of(const Log& log) {
  State state{{log.start_offset(), log.end_offset()}};
  Reader reader = log.reader(log.start_offset(), {.visible = Visible::appended});
  for (int errors = 0; errors < 10;) {
    const auto record = reader.next();
    if (!record.has_value()) {
      state.errors.emplace("records", record.error());
      ++errors;
    } else if (*record) {
      state.records[(*record)->offset.value] = text((*record)->value.value());
    } else {
      break;
    }
  }
  Reader backwards =
      log.reader(log.end_offset(), {.visible = Visible::appended, .newest_first = true});
  if (const auto newest = backwards.next(); !newest.has_value())
    state.errors.emplace("newest", newest.error());
  else if (*newest)
    state.newest = (*newest)->offset;
  const auto note = [&](const char* part, const auto& read) {
    if (!read.has_value()) state.errors.emplace(part, read.error());
    return read.has_value();
  };
  if (const auto pins = log.pins(); note("pins", pins))
    for (const NamedPin& pin : *pins) state.pins[pin.name] = pin.offset;
  if (const auto values = load_values(log); note("values", values)) state.values = *values;
  if (auto last = log.last_checkpoint(); note("checkpoint", last) && *last)
    if (const auto content = (*last)->read_all(); note("checkpoint", content))
      state.checkpoint = *content;
  return state;
}

// Durably appends up to offset `end`. About 12 records fill a segment.
inline void append_keyed(Log& log, std::uint64_t end, char fill = '.') {
  while (log.end_offset().value < end) {
    const std::uint64_t offset = log.end_offset().value;
    const std::string key = std::to_string(offset % 5);
    const std::string value = std::to_string(offset) + std::string(900, fill);
    REQUIRE(log.append({.key = bytes(key), .value = bytes(value)}, {.ack = Ack::disk}));
  }
  REQUIRE(log.tick());
}

inline void commit_reader(Log& log, std::string_view name, Offset offset) {
  Reader reader = log.open_reader(name).value();
  reader.seek(offset);
  REQUIRE(reader.commit());
}

enum class Feature : std::uint8_t { none, compaction, cipher, replica, journal };

struct Kind {
  const char* name;
  Feature feature;
  void (*write)(Log& log);

  // A salvaged replica is a plain log.
  Options options(bool is_salvaged = false) const {
    Options options = small_log();
    if (feature == Feature::cipher) options.cipher = toy_cipher({12});
    if (feature == Feature::replica && !is_salvaged) return LoneReplica().options();
    return options;
  }
};

inline void write_all_parts(Log& log) {
  append_keyed(log, 30);
  REQUIRE(log.pin("audit", {3}));
  commit_reader(log, "mailer", {20});
  REQUIRE(store_value(log, "vote", bytes("term 7")));
  REQUIRE(log.checkpoint({25}, bytes("the state"), {.keep_from = Offset{0}}));
}

inline const std::vector<Kind> kinds{
    {"plain", Feature::none, write_all_parts},
    {"encrypted", Feature::cipher, write_all_parts},
    {"trimmed", Feature::none,
     [](Log& log) {
       append_keyed(log, 30);
       REQUIRE(log.truncate_prefix({17}));
     }},
    {"drained", Feature::none,
     [](Log& log) {
       append_keyed(log, 10);
       REQUIRE(log.truncate_prefix(log.roll().value()));
     }},
    {"drained store", Feature::none,
     [](Log& log) {
       append_keyed(log, 10);
       REQUIRE(store_value(log, "vote", bytes("term 7")));
       REQUIRE(log.pin("applied", {10}));
       REQUIRE(log.truncate_prefix(log.roll().value()));
     }},
    {"truncated", Feature::none,
     [](Log& log) {
       append_keyed(log, 20);
       commit_reader(log, "mailer", {18});
       REQUIRE(log.truncate_suffix({15}));
       append_keyed(log, 22, '+');
     }},
    {"compacted", Feature::compaction,
     [](Log& log) {
       REQUIRE(log.set_compaction(Compaction{}));
       append_keyed(log, 30);
       REQUIRE(log.compact());
     }},
    {"replica", Feature::replica,
     [](Log& log) {
       append_keyed(log, 20);
       REQUIRE(log.pin("audit", {0}, {.this_replica_only = true}));
     }},
    {"journaled", Feature::journal, [](Log& log) { append_keyed(log, 9); }},
};

// The files of a journal have this before their names.
inline constexpr std::string_view in_journal = "journal/";

struct Specimen {
  Files files{};
  State truth{};
};

// The segment of a killed log also loses what it has not synced, so that it needs its journal.
inline Specimen make_journaled(const Kind& kind, bool closed) {
  shared_journal::Machine machine;
  Log& log = machine.join("log");
  kind.write(log);
  Specimen made{{}, state_of(log)};
  if (closed) REQUIRE(log.close());
  made.files = copy_files(*machine.disk("log"));
  for (auto& [name, content] : copy_files(*machine.disk("journal")))
    made.files[std::string(in_journal) + name] = std::move(content);
  machine.cut_power();
  const std::string segment = detail::segment_name({0});
  made.files.at(segment) = copy_of_file(*machine.disk("log"), segment);
  return made;
}

inline Specimen make_specimen(const Kind& kind, bool closed) {
  if (kind.feature == Feature::journal) return make_journaled(kind, closed);
  const auto storage = make_memory_storage();
  Log log = open_log(storage, kind.options());
  kind.write(log);
  State truth = state_of(log);
  if (closed) REQUIRE(log.close());
  return {copy_files(*storage), std::move(truth)};
}

// The files, in memory or, with those of a journal, in two directories.
class Place {
 public:
  explicit Place(const Files& files) {
    const auto of_journal = [](const auto& file) { return file.first.starts_with(in_journal); };
    if (std::ranges::none_of(files, of_journal)) {
      storage = memory_with(files);
      return;
    }
    const std::filesystem::path root = root_.emplace().path();
    storage = open_file_storage(root / "log", true).value();
    std::filesystem::create_directory(root / "journal");
    for (const auto& file : files)
      write_file(of_journal(file) ? root / file.first : root / "log" / file.first,
                 text(file.second));
  }

 private:
  std::optional<TempDir> root_;

 public:
  std::shared_ptr<StorageBackend> storage;
};

using Content = std::vector<std::byte>;

// Up to the last byte that is not zero.
inline std::size_t used_bytes(const Content& file) {
  const auto is_used = [](std::byte one) { return one != std::byte{0}; };
  return static_cast<std::size_t>(file.rend() - std::find_if(file.rbegin(), file.rend(), is_used));
}

struct Harm {
  const char* name;
  void (*apply)(Content& file);  // null: the file is deleted
  bool takes_end = false;        // what is left can look like a file that was never longer
};

inline const std::vector<Harm> harms{
    {"deleted", nullptr, true},
    {"zeroed", [](Content& file) { blank(file, 0, file.size()); }},
    {"first page zeroed",
     [](Content& file) {
       std::fill_n(file.begin(), std::min<std::size_t>(file.size(), 4096), std::byte{0});
     }},
    {"second half zeroed", [](Content& file) { blank(file, used_bytes(file) / 2, file.size()); },
     true},
    {"emptied", [](Content& file) { file.clear(); }},
    {"cut in half", [](Content& file) { file.resize(used_bytes(file) / 2); }, true},
    {"flipped in its id", [](Content& file) { flip_bit(file, 8 * 17); }},
    {"flipped in the middle", [](Content& file) { flip_bit(file, used_bytes(file) / 2 * 8); }},
    {"flipped at its end", [](Content& file) { flip_bit(file, used_bytes(file) * 8 - 1); }},
    {"flipped in each page",
     [](Content& file) {
       for (std::size_t at = 50; at < file.size(); at += 4096) flip_bit(file, 8 * at);
     }},
};

// Returns false if that changes nothing, because the file is empty.
inline bool do_harm(const Harm& harm, Files& files, const std::string& name) {
  if (harm.apply == nullptr) return files.erase(name) != 0;
  if (used_bytes(files.at(name)) == 0) return false;
  harm.apply(files.at(name));
  return true;
}

inline Files with_harmed_manifests(const Harm& harm, const Files& files) {
  Files harmed = files;
  for (const auto& file : files)
    if (detail::is_manifest_name(file.first)) do_harm(harm, harmed, file.first);
  return harmed;
}

}  // namespace varve::test::damaged_logs
