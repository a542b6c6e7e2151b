// A log whose manifest has lost one of its two copies, and a tailer beside a large manifest.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "support/checkpoints.hpp"
#include "support/log_files.hpp"
#include "support/lone_replica.hpp"
#include "support/small_disk.hpp"
#include "support/toy_cipher.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test::manifest_copies {
namespace {

enum class Kind : std::uint8_t { plain, encrypted, replica };
enum class Harm : std::uint8_t { deleted, zeroed, cut, flipped, extended };

Options options_of(Kind kind) {
  Options options = kind == Kind::replica ? LoneReplica().options() : small_options();
  if (kind == Kind::encrypted) options.cipher = toy_cipher({7});
  return options;
}

// Its last commit has trimmed it, so an older manifest would show.
Files make_trimmed_log(Kind kind, bool closes) {
  const auto storage = make_memory_storage();
  const LoneReplica replica;
  Log log = open_log(storage, kind == Kind::replica ? replica.options() : options_of(kind));
  append_known(log, 20, Ack::disk);
  if (kind != Kind::replica) REQUIRE(log.truncate_prefix({7}));
  if (closes) REQUIRE(log.close());
  return copy_files(*storage);
}

Files harmed(Files files, const std::string& name, Harm harm) {
  std::vector<std::byte>& content = files.at(name);
  if (harm == Harm::zeroed) blank(content, 0, content.size());
  if (harm == Harm::cut) content.resize(content.size() / 2);
  if (harm == Harm::flipped) flip_bit(content, 8 * 40);
  if (harm == Harm::extended) content.insert(content.begin(), 5000, std::byte{'x'});
  if (harm == Harm::deleted) files.erase(name);
  return files;
}

bool names(const std::vector<Damage>& list, const std::string& name) {
  return list.size() == 1 && list[0].file == name;
}

void check_repair(const Files& files, Kind kind, const std::string& name) {
  const auto storage = std::make_shared<FaultyStorage>(memory_with(files));
  const OffsetRange offsets{{kind == Kind::replica ? 0u : 7u}, {20}};
  const VerifyReport before = verify(*storage).value();
  CHECK((before.intact() && before.offsets == offsets && names(before.repairable, name)));
  Options reading = small_options();
  reading.access = Access::read_only;
  reading.cipher = options_of(kind).cipher;
  CHECK(open_log(storage, reading).start_offset() == offsets.begin);
  CHECK((copy_files(*storage) == files));

  Options options = options_of(kind);
  const auto events = std::make_shared<EventNames>();
  options.logger = events;
  const Log log = open_log(storage, options);
  CHECK(names(log.recovery().repairable, name));
  CHECK(events->count("manifest_repaired") == 1);
  const VerifyReport after = verify(*memory_with(copy_files(*storage))).value();
  CHECK((after.intact() && after.offsets == offsets && after.repairable.empty()));
}

TEST_CASE("manifest copies: the next writer repairs and reports damage to one",
          "[recovery][manifest]") {
  const Kind kind = GENERATE(Kind::plain, Kind::encrypted, Kind::replica);
  const bool closes = GENERATE(false, true);
  const Files files = make_trimmed_log(kind, closes);
  for (const char* name : {"MANIFEST", "MANIFEST.2"}) {
    for (const Harm harm :
         {Harm::deleted, Harm::zeroed, Harm::cut, Harm::flipped, Harm::extended}) {
      CAPTURE(kind, closes, name, harm);
      check_repair(harmed(files, name, harm), kind, name);
    }
  }
}

TEST_CASE("manifest copies: a log without room for the missing one opens, and gets it later",
          "[recovery][manifest][no_space]") {
  const Files files = harmed(make_trimmed_log(Kind::plain, /*closes=*/true),
                             GENERATE("MANIFEST", "MANIFEST.2"), Harm::deleted);
  const auto disk = std::make_shared<SmallDisk>(memory_with(files), 1u << 20);
  disk->overdraw(1u << 20);
  Log log = open_log(disk);
  CHECK(log.recovery().repairable.size() == 1);
  disk->empty();
  REQUIRE(append_text(log, "x", {Ack::disk}));
  CHECK(verify(*disk).value().repairable.empty());
}

TEST_CASE("manifest copies: a running writer outlives the deletion of one",
          "[recovery][manifest]") {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, small_options());
  append_known(log, 20, Ack::disk);
  REQUIRE(storage->remove(GENERATE("MANIFEST", "MANIFEST.2")));
  REQUIRE(log.truncate_prefix({7}));
  CHECK(verify(*storage).value().repairable.empty());
  CHECK(log.close());
}

// Notes the largest read of the manifest's files.
class ManifestReads final : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file || !name.starts_with("MANIFEST")) return file;
    return std::make_unique<File>(*std::move(file), largest);
  }

  std::atomic<std::size_t> largest{0};

 private:
  class File final : public ForwardingFile {
   public:
    File(std::unique_ptr<StorageFile> inner, std::atomic<std::size_t>& largest)
        : ForwardingFile(std::move(inner)), largest_(largest) {}
    Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
      largest_ = std::max(largest_.load(), out.size());
      return ForwardingFile::read_at(position, out);
    }

   private:
    std::atomic<std::size_t>& largest_;
  };
};

TEST_CASE("manifest copies: an idle tailer reads only their first bytes", "[recovery][manifest]") {
  using namespace std::chrono_literals;
  const auto storage = make_memory_storage();
  Log writer = open_log(storage, small_options());
  append_known(writer, 20, Ack::disk);
  const auto counted = std::make_shared<ManifestReads>(storage);
  const Log log = open_log(counted, read_only());
  Reader tailer = log.reader({20});
  counted->largest = 0;
  while (counted->largest == 0) REQUIRE(!tailer.wait(30ms).value());
  CHECK(counted->largest <= 64);
  REQUIRE(writer.truncate_prefix({7}));
  while (log.start_offset() != Offset{7}) REQUIRE(!tailer.wait(30ms).value());
}

}  // namespace
}  // namespace varve::test::manifest_copies
