// The zeros that a log with many small syncs writes into its next segment.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/comes_true.hpp"
#include "support/disk_audit.hpp"
#include "support/log_tools.hpp"
#include "support/reusing_log.hpp"
#include "support/temp_dir.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/inspect.hpp"

namespace varve::test {
namespace {

// Notes the direct writes to the spare, and has as much free space as it is told.
class ZeroWatch final : public ForwardingStorage {
 public:
  ZeroWatch() : ForwardingStorage(make_memory_storage()) {}

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file) return file;
    return std::unique_ptr<StorageFile>(
        std::make_unique<File>(*std::move(file), *this, name == "spare.log"));
  }
  std::optional<std::uint64_t> unused_bytes() const noexcept override { return free_bytes; }

  bool is_direct = true;
  std::uint64_t free_bytes = std::uint64_t{1} << 40;
  std::uint64_t zero_bytes = 0;
  std::uint64_t erased_bytes = 0;

 private:
  class File final : public ForwardingFile {
   public:
    File(std::unique_ptr<StorageFile> file, ZeroWatch& watch, bool is_spare)
        : ForwardingFile(std::move(file)), watch_(watch), is_spare_(is_spare) {}

    bool has_direct_io() const override { return watch_.is_direct; }
    Result<void> write_uncached(Position position, Bytes data) override {
      if (is_spare_) watch_.zero_bytes += data.size();
      return write_at(position, data);
    }
    Result<void> erase(Position begin, Position end) override {
      watch_.erased_bytes += end - begin;
      return write_zeros(begin, end);
    }
    Result<bool> resize_if_exclusive(std::uint64_t size) override {
      return size >= this->size().value() || resize(size).has_value();
    }

   private:
    ZeroWatch& watch_;
    const bool is_spare_;
  };
};

struct ZeroedLog {
  ZeroedLog() {
    options.segment_bytes = 8u << 20;
    options.environment = clock;
  }

  void append_mib(int count) {
    if (!log) log.emplace(open_log(storage, options));
    for (int i = 0; i < 128 * count; ++i) {
      REQUIRE(append_text(*log, std::string(8100, 'z'), {Ack::disk}));
      REQUIRE(log->tick());
    }
  }

  std::shared_ptr<ZeroWatch> storage = std::make_shared<ZeroWatch>();
  std::shared_ptr<SettableEnvironment> clock = std::make_shared<SettableEnvironment>();
  Options options = small_log();
  std::optional<Log> log{};
};

TEST_CASE("spare zeros: segments grow to their full size, and closing leaves no zeros",
          "[log][append]") {
  ZeroedLog one;
  one.append_mib(26);
  const std::vector<SegmentInfo> segments = one.log->segments();
  REQUIRE(segments.size() == 6);
  for (std::size_t i = 1; i < 4; ++i) CHECK(segments[i].bytes > segments[i - 1].bytes);
  CHECK(segments[4].bytes > 8'300'000);
  CHECK(one.storage->zero_bytes > 26u << 20);
  CHECK(one.storage->zero_bytes < 42u << 20);
  REQUIRE(one.log->close());
  CHECK(audit_files_at_rest(*one.storage, segments) == "");
  CHECK_FALSE(one.storage->stat("spare.log"));
  CHECK(one.storage->stat(segments.back().file)->size < segments.back().bytes + 8192);
}

TEST_CASE("spare zeros: they are freed when the log is idle or the disk runs low",
          "[log][append]") {
  ZeroedLog one;
  one.append_mib(5);
  REQUIRE(one.storage->stat("spare.log"));
  if (GENERATE(true, false)) {
    REQUIRE(pass_a_minute(*one.log, *one.clock));
  } else {
    one.storage->free_bytes = 100u << 20;
    REQUIRE(one.log->tick());
  }
  CHECK(one.storage->erased_bytes > 1u << 20);
  CHECK(audit_files_at_rest(*one.storage, one.log->segments()) == "");
  const std::uint64_t written = one.storage->zero_bytes;
  REQUIRE(one.log->tick());
  CHECK(one.storage->zero_bytes == written);
  CHECK(one.storage->stat("spare.log").value_or(FileStatus()).size <= 1u << 20);
}

TEST_CASE("spare zeros: they stay while a slow log uses them", "[log][append]") {
  ZeroedLog one;
  for (int seconds = 0; seconds < 200; seconds += 20) {
    one.clock->set(1'000'000 + 1000 * seconds);
    one.append_mib(1);
  }
  CHECK(one.log->segments().size() > 2);
  CHECK(one.storage->erased_bytes == 0);
}

TEST_CASE("spare zeros: they end when the appends are no longer synced", "[log][append]") {
  ZeroedLog one;
  one.append_mib(5);
  const std::uint64_t written = one.storage->zero_bytes;
  for (int i = 0; i < 100; ++i) {
    REQUIRE(append_text(*one.log, std::string(150'000, 'z')));
    REQUIRE(one.log->tick());
  }
  CHECK(one.storage->zero_bytes == written);
}

TEST_CASE("spare zeros: none without direct I/O, disk space or room in the log's limit",
          "[log][append]") {
  ZeroedLog one;
  const int lack = GENERATE(0, 1, 2);
  if (lack == 0) one.storage->is_direct = false;
  if (lack == 1) one.storage->free_bytes = 100u << 20;
  if (lack == 2) {
    one.options.log_bytes_max = 16u << 20;
    one.log.emplace(open_log(one.storage, one.options));
    REQUIRE(append_text(*one.log, std::string(7u << 20, 'z')));
    REQUIRE(one.log->roll());
  }
  one.append_mib(3);
  CHECK(one.storage->zero_bytes == 0);
}

TEST_CASE("spare zeros: a log that deletes its oldest segments goes on in their files",
          "[log][append]") {
  ZeroedLog one;
  one.options.segment_bytes = 2u << 20;
  one.options.retention.bytes = 2u << 20;
  one.append_mib(14);
  const std::uint64_t written = one.storage->zero_bytes;
  CHECK(written != 0);
  one.append_mib(8);
  CHECK(one.storage->zero_bytes < written + (1u << 20));
}

TEST_CASE("spare zeros: they do not keep deleted records in a reused file", "[log][append]") {
  ZeroedLog one;
  one.options.reuse_segments = true;
  one.log.emplace(open_log(one.storage, one.options));
  REQUIRE(append_text(*one.log, std::string(7u << 20, 'x') + "a deleted record"));
  REQUIRE(one.log->truncate_prefix(one.log->roll().value()));
  one.append_mib(2);
  REQUIRE(any_file_holds(*one.storage, "a deleted record"));
  for (int seconds = 20; seconds <= 60; seconds += 20) {
    one.clock->set(1'000'000 + 1000 * seconds);
    one.append_mib(1);
  }
  CHECK_FALSE(any_file_holds(*one.storage, "a deleted record"));
}

TEST_CASE("spare zeros: with default options, a tailer and a new writer find every record",
          "[log][append]") {
  const TempDir dir;
  Log log = open_log(dir.path(), Options());
  const Log tailer = open_log(dir.path(), read_only(Options()));
  Reader reader = tailer.reader({0});
  std::vector<std::string> values;
  for (int i = 0; i < 400; ++i) {
    values.emplace_back(i % 2 == 0 ? 20'000 : 3000, static_cast<char>('a' + i % 26));
    REQUIRE(append_text(log, values.back(), {i % 5 == 0 ? Ack::os : Ack::disk}));
    REQUIRE(comes_true([&] { return reader.advance(); }));
    REQUIRE(text(reader.record().value.value()) == values.back());
  }
  REQUIRE(log.close());
  CHECK(verify(**open_file_storage(dir.path(), false)).value().intact());
  CHECK(read_values(open_log(dir.path(), Options()), {0}) == values);
}

}  // namespace
}  // namespace varve::test
