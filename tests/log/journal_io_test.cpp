// How a journal's ring uses its disk: direct I/O, and sectors that cannot be read.
#include <cerrno>
#include <fstream>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "journal_machine.hpp"
#include "varve/detail/replay/stored_journal.hpp"

namespace varve::test::shared_journal {
namespace {

constexpr std::uint64_t sector_bytes = 4096;

// A disk with direct I/O and a bad sector.
class ModelDisk final : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;
  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file) return file;
    if (mode == OpenMode::create && name == bad_file) bad_file.clear();
    return std::unique_ptr<StorageFile>(std::make_unique<File>(*std::move(file), *this, name));
  }

  std::string bad_file;
  std::uint64_t bad_position = 0;
  bool accepts_direct_io = true;
  std::function<void(Bytes)> on_direct_write;
  int direct_calls = 0;

 private:
  struct File final : ForwardingFile {
    File(std::unique_ptr<StorageFile> file, ModelDisk& owner, std::string_view file_name)
        : ForwardingFile(std::move(file)), disk(owner), name(file_name) {}

    Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
      if (name == disk.bad_file && position.value < disk.bad_position + sector_bytes &&
          position.value + out.size() > disk.bad_position)
        return Error(std::make_error_code(std::errc::io_error));
      return ForwardingFile::read_at(position, out);
    }
    Result<std::unique_ptr<StorageMapping>> map(std::size_t length, MapMode mode) override {
      if (name == disk.bad_file) return Error(std::make_error_code(std::errc::io_error));
      return ForwardingFile::map(length, mode);
    }
    Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override {
      if (name.ends_with(".ring")) ++disk.direct_calls;
      return ForwardingFile::read_medium(position, out);
    }
    Result<void> write_uncached(Position position, Bytes data) override {
      ++disk.direct_calls;
      if (disk.on_direct_write) disk.on_direct_write(data);
      return write_at(position, data);
    }
    bool has_direct_io() const override { return disk.accepts_direct_io; }

    ModelDisk& disk;
    std::string name;
  };
};

std::shared_ptr<ModelDisk> model_disk(const Machine& machine) {
  return std::make_shared<ModelDisk>(open_file_storage(machine.path("journal"), true).value());
}

TEST_CASE("journal io: direct I/O can be turned off, and its use is reported", "[journal]") {
  struct States final : Logger {
    LogLevel level() const noexcept override { return LogLevel::info; }
    void log(const LogEvent& event) override {
      if (event.name == "journal_direct_io")
        heard.emplace_back(std::get<std::string_view>(event.fields[1].value));
    }
    Values heard;
  };
  Machine machine;
  machine.crash_with_records();
  const auto states = std::make_shared<States>();
  const bool is_on = machine.settings.direct_io = GENERATE(true, false);
  machine.settings.logger = states;
  const auto disk = model_disk(machine);
  machine.journal = varve::Journal::open(disk, machine.settings).value();
  CHECK(machine.journal->uses_direct_io() == is_on);
  Log& log = machine.join("b");
  for (int i = 0; i < 4; ++i) REQUIRE(append_text(log, "x", {}));
  CHECK((disk->direct_calls > 0) == is_on);
  disk->accepts_direct_io = false;
  REQUIRE(append_text(log, "x", {}));
  CHECK_FALSE(machine.journal->uses_direct_io());
  CHECK(states->heard == (is_on ? Values{"on", "unavailable"} : Values{"off"}));
}

// Asks the kernel. In a child, a sanitizer may map something else at that address.
bool is_excluded_from_fork(const void* address) {
  const auto wanted = reinterpret_cast<std::uintptr_t>(address);
  std::ifstream maps("/proc/self/smaps");
  bool is_inside = false;
  for (std::string line; std::getline(maps, line);) {
    if (is_inside && line.starts_with("VmFlags:")) return line.find(" dc") != std::string::npos;
    const std::size_t dash = line.find('-');
    if (dash < line.find(' '))
      is_inside = std::stoull(line, nullptr, 16) <= wanted &&
                  wanted < std::stoull(line.substr(dash + 1), nullptr, 16);
  }
  return false;
}

TEST_CASE("journal io: a child does not inherit the memory of a direct write", "[journal][linux]") {
  std::vector<bool> excluded;  // closing the journal writes too
  Machine machine;
  machine.settings.write_back_bytes = 1u << 20;
  machine.settings.flush_bytes_max = 64u << 10;
  const auto disk = model_disk(machine);
  disk->on_direct_write = [&](Bytes data) {
    excluded.push_back(is_excluded_from_fork(data.data()));
  };
  machine.journal = varve::Journal::open(disk, machine.settings).value();
  Log& log = machine.join("a");
  for (int i = 0; i < 20; ++i) REQUIRE(append_text(log, "x", {}));  // the buffer grows meanwhile
  REQUIRE_FALSE(excluded.empty());
  CHECK(excluded == std::vector<bool>(excluded.size(), true));
}

TEST_CASE("journal io: a bad sector is damage only where a round is or may be", "[journal]") {
  Machine machine;
  machine.crash_with_records();  // its rounds have the lease, "one" and "two"
  const std::uint64_t last = read_file(machine.path("journal") / "0.ring").find("two");
  REQUIRE(last / sector_bytes == 2);
  const auto disk = model_disk(machine);
  const std::string file = disk->bad_file = GENERATE("0.ring", "1.ring", "PROOF");
  const std::uint64_t block = GENERATE(0u, 1u, 2u, 3u, 4u, 5u);
  disk->bad_position = block * sector_bytes;
  CAPTURE(file, block);
  const bool is_damage = (file == "0.ring" && block <= 3) || (file == "1.ring" && block == 0);
  CHECK(verify(*disk).value().intact() == !is_damage);

  // What salvage gets.
  const auto stored = detail::StoredJournal::open(disk).value();
  Values kept;
  const auto keep = [&](const detail::JournalRecord& record) -> Result<void> {
    for (const char* value : {"one", "two"})
      if (text(record.data).find(value) != std::string::npos) kept.emplace_back(value);
    return {};
  };
  for (const auto& [id, lease] : stored.leases()) REQUIRE(stored.read(lease, keep));
  Values readable{"one", "two"};
  if (file == "0.ring" && block == 1) readable = {"two"};
  if (file == "0.ring" && block == 2) readable = {"one"};
  CHECK(kept == readable);

  const auto journal = varve::Journal::open(disk, machine.settings);
  if (is_damage) {
    CHECK(fails_with(journal, Errc::corrupt, {".ring", "varve salvage"}));
    return;
  }
  machine.journal = journal.value();
  CHECK(journaled(machine.open("a").value()) == Values{"one", "two"});
}

TEST_CASE("journal io: a last round with a bad sector is not taken for a torn one", "[journal]") {
  Machine machine;
  REQUIRE(append_text(machine.join("a"), std::string(4500, 'x'), {}));
  machine.cut_power();
  const auto disk = model_disk(machine);
  disk->bad_file = "0.ring";
  disk->bad_position = 2 * sector_bytes;  // the round's second block
  CHECK(fails_with(varve::Journal::open(disk), Errc::corrupt, {"cannot read"}));
}

}  // namespace
}  // namespace varve::test::shared_journal
