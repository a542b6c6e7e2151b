// The active segment reaches the disk in small pieces, where no append waits for its sync.
#include <sys/syscall.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "support/catch.hpp"
#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/platform.hpp"
#include "support/refuse_call.hpp"
#include "support/temp_dir.hpp"
#include "varve/file_storage.hpp"
#include "varve/forwarding_storage.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {
namespace {

class WriteOutStorage final : public ForwardingStorage {
 public:
  struct Piece {
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    OpenMode mode = OpenMode::read;
  };

  WriteOutStorage() : ForwardingStorage(make_memory_storage()) {}

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file) return file;
    return std::unique_ptr<StorageFile>(std::make_unique<File>(*std::move(file), *this, mode));
  }

  std::vector<Piece> pieces() const {
    const std::lock_guard lock(mutex_);
    return pieces_;
  }
  bool reaches(std::uint64_t position) const {
    const std::lock_guard lock(mutex_);
    return !pieces_.empty() && pieces_.back().end >= position;
  }

  std::atomic<bool> fails{false};

 private:
  class File final : public ForwardingFile {
   public:
    File(std::unique_ptr<StorageFile> inner, WriteOutStorage& storage, OpenMode mode)
        : ForwardingFile(std::move(inner)), storage_(storage), mode_(mode) {}

    Result<void> write_out_range(Position begin, Position end) const override {
      const std::lock_guard lock(storage_.mutex_);
      if (storage_.fails) return Error(std::make_error_code(std::errc::io_error), "write-out");
      storage_.pieces_.push_back({begin.value, end.value, mode_});
      return {};
    }

   private:
    WriteOutStorage& storage_;
    OpenMode mode_;
  };

  mutable std::mutex mutex_;
  std::vector<Piece> pieces_;
};

struct WriteOutLog {
  static constexpr std::uint64_t record_bytes = 16'000;

  // Without a journal, it is synced as a partition with write caching is.
  WriteOutLog(const std::shared_ptr<Journal>& journal, std::shared_ptr<Observer> observer = nullptr)
      : ack(journal ? Ack::disk : Ack::os),
        log(Log::open(storage, options_of(journal, std::move(observer))).value()) {}

  static Options options_of(const std::shared_ptr<Journal>& journal,
                            std::shared_ptr<Observer> observer) {
    Options options;
    options.journal = journal;
    options.observer = std::move(observer);
    if (journal) return options;
    options.reserve_bytes = 16u << 10;
    options.sync.every_bytes = 32u << 20;
    return options;
  }

  bool append(std::uint64_t records) {
    const std::vector<std::byte> value(record_bytes);
    for (; records > 0; --records)
      if (!log.append({.value = value}, {ack})) return false;
    return true;
  }

  std::shared_ptr<WriteOutStorage> storage = std::make_shared<WriteOutStorage>();
  Ack ack;
  Log log;
};

std::shared_ptr<Journal> journal_for_write_out(bool wanted) {
  if (!wanted) return nullptr;
  return Journal::open(make_memory_storage(), {.write_back_age = std::chrono::hours(1)}).value();
}

}  // namespace

TEST_CASE("write-out: each complete part is written once, in bounded pieces", "[log]") {
  const bool journaled = GENERATE(true, false);
  WriteOutLog one(journal_for_write_out(journaled));
  constexpr std::uint64_t size = 300 * WriteOutLog::record_bytes;
  REQUIRE(one.append(300));
  REQUIRE(comes_true([&] { return one.storage->reaches(size - (256u << 10)); }));
  const auto pieces = one.storage->pieces();
  std::uint64_t next = pieces.front().begin;
  CHECK(next < 256u << 10);
  for (const WriteOutStorage::Piece& piece : pieces) {
    CHECK(std::exchange(next, piece.end) == piece.begin);
    CHECK(piece.end - piece.begin >= 128u << 10);
    CHECK(piece.end - piece.begin <= 1u << 20);
    CHECK(piece.mode == OpenMode::read);  // so it cannot take an error away from a sync
  }
  CHECK(next <= one.log.segments().back().bytes);
  if (!journaled) CHECK(one.log.durable_offset() == Offset{0});
}

TEST_CASE("write-out: a log whose policy syncs too much for its journal is written out", "[log]") {
  const auto storage = std::make_shared<WriteOutStorage>();
  Options options = WriteOutLog::options_of(nullptr, nullptr);
  options.journal = journal_for_write_out(true);
  Log log = Log::open(storage, options).value();
  const std::vector<std::byte> value(WriteOutLog::record_bytes);
  for (int i = 0; i < 300; ++i) REQUIRE(log.append({.value = value}, {Ack::os}));
  CHECK(comes_true([&] { return storage->reaches(300 * value.size() - (256u << 10)); }));
  CHECK(log.durable_offset() == Offset{0});
}

TEST_CASE("write-out: an error fails the log, and no later sync succeeds", "[log]") {
  struct Failures final : Observer {
    void on_failed(const Error& error) override { told = error.code() == std::errc::io_error; }
    std::atomic<bool> told{false};
  };
  const auto failures = std::make_shared<Failures>();
  WriteOutLog one(journal_for_write_out(GENERATE(true, false)), failures);
  one.storage->fails = true;
  (void)one.append(30);
  REQUIRE(comes_true([&] { return failures->told.load(); }));
  one.storage->fails = false;
  CHECK_FALSE(one.append(1));
  CHECK_FALSE(one.log.sync());
}

TEST_CASE("write-out: a log that closes passes its turn on", "[log]") {
  std::vector<std::unique_ptr<WriteOutLog>> logs(12);
  for (auto& one : logs) one = std::make_unique<WriteOutLog>(nullptr);
  for (const auto& one : logs) REQUIRE(one->append(150));
  const auto last = std::move(logs.back());
  logs.clear();
  CHECK(comes_true([&] { return last->storage->reaches(130 * WriteOutLog::record_bytes); }));
}

#ifdef SYS_sync_file_range
TEST_CASE("write-out: a file reports a failed write, but not a refused call", "[log]") {
  if (is_posix_variant) return;
  const int error = GENERATE(EIO, ENOSPC, ENOSYS, EPERM);
  const TempDir directory;
  const auto storage = open_file_storage(directory.path(), true).value();
  const auto file = storage->open("a", OpenMode::create).value();
  file->write_at({0}, bytes("some bytes")).value();
  CHECK(file->write_out_range({0}, {10}));
  Child child([&](const PipeEnd&, const PipeEnd&) {
    if (!refuse_call(SYS_sync_file_range, static_cast<unsigned>(error))) return 2;
    return file->write_out_range({0}, {10}) ? 0 : 1;
  });
  CHECK(child.wait() == (error == EIO || error == ENOSPC ? 1 : 0));
}
#endif

}  // namespace varve::test
