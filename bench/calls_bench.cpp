// The calls of a log besides appends and plain scans, each beside what a user would choose instead.
#include <array>
#include <chrono>
#include <cstdint>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "peers/stores.hpp"

namespace bench {
namespace {

using varve::Ack;
using varve::Log;

constexpr std::size_t value_bytes = 100;

// Times `call(number)` for each number below `count`.
template <class Call>
void repeat(Sample& sample, std::uint64_t count, Call&& call) {
  sample.time_with_cpu(count, [&] {
    for (std::uint64_t number = 0; number < count; ++number) call(number);
  });
}

// Sixteen characters. Neighbouring numbers have distant keys, and a key returns after `keys`.
std::string key_of(std::uint64_t number, std::uint64_t keys) {
  return "key-" + std::to_string(100'000'000'000 + number * 2654435761 % keys);
}

varve::Timestamp time_of(std::uint64_t number) {
  return varve::Timestamp(std::chrono::milliseconds(1'700'000'000'000 + number));
}

struct Filling {
  std::uint64_t records = 0;  // a multiple of `batch`
  std::size_t batch = 1;
  std::size_t bytes = value_bytes;
  std::uint64_t keys = 0;  // how many differ; 0: the records have none
  bool has_headers = false;
  bool has_times = false;
};

Log filled_log(const fs::path& directory, const Filling& how) {
  const std::array<varve::Header, 2> headers{
      {{"type", varve::bytes("order")},
       {"trace", varve::bytes("0af7651916cd43dd8448eb211c80319c")}}};
  const Payload payload(how.bytes);
  Log log = Log::open(directory).value();
  std::vector<varve::Record> records(how.batch);
  std::vector<std::string> keys(how.batch);
  for (std::uint64_t number = 0; number < how.records;) {
    for (std::size_t at = 0; at < how.batch; ++at, ++number) {
      records[at].value = varve::bytes(payload(number));
      if (how.keys != 0) records[at].key = varve::bytes(keys[at] = key_of(number, how.keys));
      if (how.has_headers) records[at].headers = headers;
      if (how.has_times) records[at].timestamp = time_of(number);
    }
    log.append(records, {.ack = Ack::os}).value();
  }
  log.sync().value();
  return log;
}

void scan_all(const Log& log, std::uint64_t value_bytes_wanted, bool newest_first = false) {
  std::uint64_t bytes = 0;
  varve::Reader reader = log.reader(newest_first ? log.end_offset() : log.start_offset(),
                                    {.newest_first = newest_first});
  for (const varve::RecordView& record : reader) {
    bytes += record.value.value().size();
    for (const varve::Header& header : record.headers)
      require(!header.name.empty(), "a header has no name");
  }
  reader.status().value();
  require(bytes == value_bytes_wanted, "records are missing");
}

// The records have the same size with and without their two headers.
void scan(Sample& sample, bool has_headers, bool newest_first = false) {
  const Filling how{.records = scaled(600'000),
                    .bytes = has_headers ? value_bytes : value_bytes + 50,
                    .keys = 1'000'000,
                    .has_headers = has_headers};
  const Directory directory;
  const Log log = filled_log(directory.path(), how);
  scan_all(log, how.records * how.bytes);
  sample.time_with_cpu(how.records, [&] { scan_all(log, how.records * how.bytes, newest_first); });
}

std::uint64_t searched_records() { return scaled(300'000); }

void find_time(Sample& sample) {
  const std::uint64_t records = searched_records();
  const Directory directory;
  const Log log =
      filled_log(directory.path(), {.records = records, .batch = 5000, .has_times = true});
  scan_all(log, records * value_bytes);
  std::mt19937_64 random(records);
  repeat(sample, scaled(3000), [&](std::uint64_t) {
    const std::uint64_t number = random() % records;
    require(log.find(time_of(number)).value().value == number, "another record was found");
  });
}

void open_beside_writer(Sample& sample) {
  const Directory directory;
  const Log writer = filled_log(directory.path(), {.records = scaled(500'000)});
  const varve::Offset last = writer.end_offset() - 1;
  repeat(sample, scaled(60), [&](std::uint64_t) {
    Log log = Log::open(directory.path(), {.access = varve::Access::read_only}).value();
    require(log.read(log.end_offset() - 1).value().offset == last, "the end is wrong");
    log.close().value();
  });
}

void commit_unsynced(Sample& sample) {
  const std::uint64_t records = scaled(60'000);
  const Directory directory;
  Log log = filled_log(directory.path(), {.records = records});
  varve::Reader reader = log.open_reader("worker", {.ack = Ack::os}).value();
  repeat(sample, records, [&](std::uint64_t) {
    require(reader.advance(), "a record is missing");
    reader.commit().value();
  });
}

// Opens or creates a store, appends one durable record, and closes it.
template <class Store>
void append_once(const fs::path& directory, const Payload& payload, std::uint64_t number) {
  Store(directory, Safety::power).append(payload, number, 1);
}

template <class Store>
void reopen(Sample& sample) {
  const Directory directory;
  const Payload payload(value_bytes);
  append_once<Store>(directory.path(), payload, 0);
  repeat(sample, scaled(150),
         [&](std::uint64_t number) { append_once<Store>(directory.path(), payload, number + 1); });
}

// Four writers call `turn` at the same time. Locks belong to open files, so threads wait for each
// other as processes do.
template <class Turn>
void compete(Sample& sample, const Turn& turn) {
  constexpr std::uint64_t writers = 4;
  const std::uint64_t turns = scaled(100);
  sample.time_with_cpu(writers * turns, [&] {
    std::array<std::jthread, writers> threads;
    for (std::jthread& thread : threads)
      thread = std::jthread([&] {
        for (std::uint64_t number = 0; number < turns; ++number) turn(number);
      });
  });
}

void take_turns(Sample& sample) {
  const Directory directory;
  const Payload payload(value_bytes);
  compete(sample, [&](std::uint64_t number) {
    Log log = Log::open(directory.path(), {.open_timeout = std::chrono::minutes(1)}).value();
    log.append(payload(number)).value();
    log.close().value();
  });
}

void create(Sample& sample) {
  const Directory directory;
  const Payload payload(value_bytes);
  repeat(sample, scaled(100), [&](std::uint64_t number) {
    append_once<VarveStore>(directory.path() / std::to_string(number), payload, 0);
  });
}

// A Raft follower's conflict: ten durable records, of which five are then removed.
template <class Store>
void truncate_suffix(Sample& sample) {
  const Directory directory;
  const Payload payload(value_bytes);
  Store store(directory.path(), Safety::power);
  std::uint64_t end = 1000;
  store.append(payload, 0, end);
  repeat(sample, scaled(150), [&](std::uint64_t) {
    store.append(payload, end, 10);
    store.truncate_suffix(end += 5);
  });
  check_ends(store, payload, end);
}

constexpr std::size_t state_bytes = 1000;

void checkpoint(Sample& sample) {
  const Directory directory;
  const Payload states(state_bytes);
  Log log = Log::open(directory.path()).value();
  repeat(sample, scaled(150), [&](std::uint64_t number) {
    const auto change = log.append({.value = varve::bytes("change")}, {.ack = Ack::os}).value();
    log.checkpoint(change + 1, varve::bytes(states(number))).value();
  });
  states.check(scaled(150) - 1, log.last_checkpoint().value().value().read_all().value());
}

void replace_file(Sample& sample) {
  const Directory directory;
  const Payload states(state_bytes);
  repeat(sample, scaled(150), [&](std::uint64_t number) {
    const RawFile file(directory / "new", O_WRONLY | O_CREAT | O_TRUNC);
    file.write(states(number).data(), state_bytes);
    file.sync();
    fs::rename(directory / "new", directory / "state");
    require(::fsync(RawFile(directory.path(), O_RDONLY).fd()) == 0, "fsync failed");
  });
}

Filling each_key_twice() {
  const std::uint64_t keys = quick() ? 300'000 : 1'000'000;
  return {.records = 2 * keys, .batch = 100, .bytes = 50, .keys = keys};
}

void compact(Sample& sample) {
  const Filling how = each_key_twice();
  const Directory directory;
  Log log = filled_log(directory.path(), how);
  log.roll().value();
  sample.time_with_cpu(how.records, [&] {
    require(log.compact().value().records_removed == how.keys, "other records were removed");
  });
}

#ifdef VARVE_BENCH_PEERS
// A table by number stands for an index of times. Each lookup is a transaction.
void find_in_lmdb(Sample& sample) {
  const std::uint64_t records = searched_records();
  const Directory directory;
  const Payload payload(value_bytes);
  LmdbWriteMap store(directory.path(), Safety::process);
  store.append(payload, 0, records);
  std::mt19937_64 random(records);
  repeat(sample, scaled(200'000), [&](std::uint64_t) {
    const std::uint64_t number = random() % records;
    LmdbWriteMap::Reader(store).find(number,
                                     [&](std::string_view value) { payload.check(number, value); });
  });
}

void update_in_lmdb(Sample& sample) {
  const Directory directory;
  const Payload payload(value_bytes);
  LmdbWriteMap store(directory.path(), Safety::process);
  repeat(sample, scaled(300'000), [&](std::uint64_t number) { store.replace(0, payload(number)); });
}

void create_in_sqlite(const fs::path& file) {
  Sqlite::run_once(file,
                   "BEGIN; CREATE TABLE log (number INTEGER PRIMARY KEY, value BLOB);"
                   "INSERT INTO log (value) VALUES (randomblob(100)); COMMIT");
}

void open_sqlite(Sample& sample) {
  const Directory directory;
  const fs::path file = directory / "log.db";
  create_in_sqlite(file);
  repeat(sample, scaled(2000), [&](std::uint64_t) {
    Sqlite::run_once(file, "SELECT * FROM log ORDER BY number DESC LIMIT 1");
  });
}

void take_turns_in_sqlite(Sample& sample) {
  const Directory directory;
  const fs::path file = directory / "log.db";
  create_in_sqlite(file);
  compete(sample, [&](std::uint64_t) {
    Sqlite::run_once(file, "INSERT INTO log (value) VALUES (randomblob(100))");
  });
}

void create_sqlite(Sample& sample) {
  const Directory directory;
  repeat(sample, scaled(100), [&](std::uint64_t number) {
    create_in_sqlite(directory.path() / std::to_string(number));
  });
}

void compact_rocksdb(Sample& sample) {
  const Filling how = each_key_twice();
  const Directory directory;
  const Payload payload(how.bytes);
  UncompactedRocksDb store(directory.path());
  for (std::uint64_t number = 0; number < how.records; ++number)
    store.put(key_of(number, how.keys), payload(number));
  store.flush();
  sample.time_with_cpu(how.records, [&] { store.compact(); });
}
#endif

const Registration samples([] {
  add("calls/scan/headers", [](Sample& sample) { scan(sample, true); });
  add("calls/scan/plain", [](Sample& sample) { scan(sample, false); });
  add("calls/scan/newest_first", [](Sample& sample) { scan(sample, false, true); });
  add("calls/turns/varve", take_turns);
  add("calls/find/varve", find_time);
  add("calls/open_read/varve", open_beside_writer);
  add("calls/commit/varve", commit_unsynced);
  add("calls/reopen/varve", reopen<VarveStore>);
  add("calls/create/varve", create);
  add("calls/truncate/varve", truncate_suffix<VarveStore>);
  add("calls/checkpoint/varve", checkpoint);
  add("calls/checkpoint/rename", replace_file);
  add("calls/compact/varve", compact);
#ifdef VARVE_BENCH_PEERS
  add("calls/find/lmdb", find_in_lmdb);
  add("calls/open_read/sqlite", open_sqlite);
  add("calls/commit/lmdb", update_in_lmdb);
  add("calls/reopen/lmdb", reopen<Lmdb>);
  add("calls/turns/sqlite", take_turns_in_sqlite);
  add("calls/create/sqlite", create_sqlite);
  add("calls/truncate/lmdb", truncate_suffix<Lmdb>);
  add("calls/compact/rocksdb", compact_rocksdb);
#endif
});

}  // namespace
}  // namespace bench
