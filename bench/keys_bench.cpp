// A log with a KeyIndex as a map, beside LMDB and RocksDB: keys/STORE/KEYS/KEY_BYTES.
//
// A sample stores every key, updates random ones without a sync, and looks random ones up. Values
// have 100 bytes. The log's updates include a complete compaction and the index's catching up.
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <fstream>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include "support/files.hpp"
#include "support/payload.hpp"
#include "support/sample.hpp"
#include "varve/key_index.hpp"
#ifdef VARVE_BENCH_PEERS
#include <lmdb.h>
#include <rocksdb/db.h>
#endif

namespace {

using namespace bench;

constexpr std::uint64_t updates_min = 1'000'000;
constexpr std::uint64_t lookups = 300'000;

class Workload {
 public:
  Workload(std::uint64_t keys, std::size_t key_bytes) : keys_(keys), key_(key_bytes, 'k') {}

  std::uint64_t keys() const { return keys_; }

  // In the order of the keys, which the peers load fastest.
  template <class Put>
  void fill(const Put& put) {
    for (std::uint64_t number = 0; number < keys_; ++number) put(key(number), payload_(number));
  }

  template <class Put>
  void update(std::uint64_t count, const Put& put) {
    for (; count > 0; --count) {
      const std::uint64_t number = random_() % keys_;
      put(key(number), payload_(number));
    }
  }

  // Returns the time of one lookup in ns.
  template <class Get>
  double look_up(std::uint64_t count, const Get& get) {
    const Stopwatch watch;
    for (std::uint64_t done = 0; done < count; ++done) {
      const std::uint64_t number = random_() % keys_;
      payload_.check(number, get(key(number)));
    }
    return watch.seconds() * 1e9 / static_cast<double>(count);
  }

 private:
  // Begins with nine digits, so that comparisons of long keys end early.
  std::string_view key(std::uint64_t number) {
    std::to_chars(key_.data(), key_.data() + 9, 100'000'000 + number);
    return key_;
  }

  std::uint64_t keys_;
  std::string key_;
  Payload payload_{100};
  std::mt19937_64 random_{std::random_device()()};
};

// The process's private memory, without what is free in the heap.
double heap_bytes() {
  std::ifstream statm("/proc/self/statm");
  double data_pages = 0;
  for (int field = 0; field < 6; ++field) statm >> data_pages;
  return data_pages * ::getpagesize() - static_cast<double>(::mallinfo2().fordblks);
}

double look_up(Workload& work, const varve::KeyIndex& index, std::uint64_t count) {
  return work.look_up(
      count, [&](std::string_view key) { return index.find(key).value().value().value.value(); });
}

// Each of the two opens the log, with its files in the page cache.
void measure_opening(Sample& sample, Workload& work, const fs::path& directory) {
  const varve::Options read_only{.access = varve::Access::read_only};
  {
    const Stopwatch watch;
    const varve::Log log = varve::Log::open(directory, read_only).value();
    varve::Reader reader = log.reader(log.start_offset());
    std::uint64_t records = 0;
    for (const varve::RecordView& record : reader) records += record.key ? 1U : 0U;
    require(reader.status() && records >= work.keys(), "records are missing");
    sample.set("scan_ns", watch.seconds() * 1e9);
  }
  const Stopwatch watch;
  varve::Log log = varve::Log::open(directory, read_only).value();
  std::optional<varve::KeyIndex> index(log);
  look_up(work, *index, 1);
  sample.set("first_ns", watch.seconds() * 1e9);
  sample.set("read_only_ns", look_up(work, *index, lookups / 10));
  const double with_index = heap_bytes();
  index.reset();
  sample.set("bytes_per_key", (with_index - heap_bytes()) / static_cast<double>(work.keys()));
}

void measure_varve(Sample& sample, Workload& work) {
  const Directory directory;
  varve::Log log = varve::Log::open(directory / "log", {.compaction = varve::Compaction{}}).value();
  const varve::KeyIndex index(log);
  const auto put = [&](std::string_view key, std::string_view value) {
    log.append(key, value, {varve::Ack::os}).value();
  };
  const auto settle = [&] {
    log.roll().value();
    log.compact().value();
    look_up(work, index, 1);
  };
  work.fill(put);
  settle();
  // By default, a pass is due after about one update for each key.
  const std::uint64_t updates = std::max(updates_min, work.keys());
  sample.time(updates, [&] {
    work.update(updates, put);
    settle();
  });
  sample.set("lookup_ns", look_up(work, index, lookups));
  log.close().value();
  measure_opening(sample, work, directory / "log");
}

#ifdef VARVE_BENCH_PEERS
// With a writable mapping and one transaction for all lookups, which are its fastest ways.
void measure_lmdb(Sample& sample, Workload& work) {
  const auto check = [](int status) { require(status == MDB_SUCCESS, "LMDB has failed"); };
  const auto view = [](std::string_view text) {
    return MDB_val{text.size(), const_cast<char*>(text.data())};
  };
  const Directory directory;
  MDB_env* environment = nullptr;
  check(mdb_env_create(&environment));
  const std::unique_ptr<MDB_env, void (*)(MDB_env*)> owner(environment, mdb_env_close);
  check(mdb_env_set_mapsize(environment, std::size_t{8} << 30U));
  check(mdb_env_open(environment, directory.path().c_str(), MDB_NOSYNC | MDB_WRITEMAP, 0600));
  MDB_txn* transaction = nullptr;
  MDB_dbi table = 0;
  const auto put = [&](std::string_view key, std::string_view value, unsigned flags) {
    MDB_val name = view(key);
    MDB_val data = view(value);
    check(mdb_put(transaction, table, &name, &data, flags));
  };
  check(mdb_txn_begin(environment, nullptr, 0, &transaction));
  check(mdb_dbi_open(transaction, nullptr, 0, &table));
  work.fill([&](std::string_view key, std::string_view value) { put(key, value, MDB_APPEND); });
  check(mdb_txn_commit(transaction));
  sample.time(updates_min, [&] {
    work.update(updates_min, [&](std::string_view key, std::string_view value) {
      check(mdb_txn_begin(environment, nullptr, 0, &transaction));
      put(key, value, 0);
      check(mdb_txn_commit(transaction));
    });
  });
  check(mdb_txn_begin(environment, nullptr, MDB_RDONLY, &transaction));
  const std::unique_ptr<MDB_txn, void (*)(MDB_txn*)> reading(transaction, mdb_txn_abort);
  sample.set("lookup_ns", work.look_up(lookups, [&](std::string_view key) {
    MDB_val name = view(key);
    MDB_val data{};
    check(mdb_get(transaction, table, &name, &data));
    return std::string_view(static_cast<const char*>(data.mv_data), data.mv_size);
  }));
}

// Default options. Its time leaves out the compaction that it still has to do.
void measure_rocksdb(Sample& sample, Workload& work) {
  const auto check = [](const rocksdb::Status& status) {
    if (!status.ok()) fail(status.ToString());
  };
  const Directory directory;
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  check(rocksdb::DB::Open(options, directory.path().string(), &opened));
  const std::unique_ptr<rocksdb::DB> database(opened);
  rocksdb::WriteOptions write;
  const auto put = [&](std::string_view key, std::string_view value) {
    check(database->Put(write, key, value));
  };
  write.disableWAL = true;
  work.fill(put);
  check(database->Flush({}));
  write.disableWAL = false;
  sample.time(updates_min, [&] { work.update(updates_min, put); });
  std::string value;
  sample.set("lookup_ns", work.look_up(lookups / 3, [&](std::string_view key) {
    check(database->Get({}, key, &value));
    return std::string_view(value);
  }));
}
#endif

void add_store(const std::string& store, void (*measure)(Sample&, Workload&)) {
  using Shape = std::pair<std::uint64_t, std::size_t>;
  for (const Shape& shape :
       {Shape{1000, 16}, Shape{1'000'000, 16}, Shape{1'000'000, 200}, Shape{10'000'000, 16}})
    add("keys/" + store + "/" + std::to_string(shape.first) + "/" + std::to_string(shape.second),
        [=](Sample& sample) {
          Workload work(shape.first, shape.second);
          measure(sample, work);
        });
}

const Registration registration([] {
  add_store("varve", measure_varve);
#ifdef VARVE_BENCH_PEERS
  add_store("lmdb", measure_lmdb);
  add_store("rocksdb", measure_rocksdb);
#endif
});

}  // namespace
