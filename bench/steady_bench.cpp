// What a running service meets and a burst does not: rolls, deletions, commits and an empty cache.
#include <sys/resource.h>

#include <cstdint>
#include <random>
#include <string>

#include "peers/varve.hpp"
#include "support/steady.hpp"
#ifdef VARVE_BENCH_PEERS
#include "peers/lmdb.hpp"
#include "peers/sqlite.hpp"
#endif

namespace bench {
namespace {

// Unsynced appends of `batch` records each, to a store that deletes its oldest records.
template <class Store>
void append_trimmed(Sample& sample, std::size_t record_bytes, std::size_t batch) {
  const Directory directory;
  const Payload payload(record_bytes);
  const std::uint64_t kept = kept_bytes() / record_bytes;
  Store store(directory / "log", Safety::process);
  store.keep(kept, record_bytes);
  std::uint64_t number = 0;
  const auto append_some = [&] {
    for (const std::uint64_t end = number + 1000; number < end; number += batch) {
      if (batch == 1)
        store.append(payload(number));
      else
        store.append(payload, number, batch);
    }
  };
  for (std::uint64_t filled = 0; filled < 2 * kept; filled = number) append_some();
  const std::uint64_t first = number;
  const Stopwatch watch;
  while (watch.seconds() < steady_seconds()) append_some();
  sample.took(watch.seconds(), number - first);
  require(store.first() > 0, "nothing was deleted");
  typename Store::Reader reader(store);
  reader.read(number - 1, [&](std::string_view value) { payload.check(number - 1, value); });
}

// A worker drains a backlog of jobs, and makes its progress durable after each.
template <class Queue>
void finish_jobs(Sample& sample) {
  const std::uint64_t jobs = scaled(600'000);
  const Directory directory;
  const Payload payload(200);
  Queue queue(directory / "jobs", payload, jobs);
  ::sync();
  std::uint64_t done = 0;
  const Stopwatch watch;
  for (; done < jobs && watch.seconds() < steady_seconds() / 4; ++done)
    queue.finish(done, [&](std::string_view value) { payload.check(done, value); });
  sample.took(watch.seconds(), done);
}

class VarveQueue {
 public:
  VarveQueue(const fs::path& directory, const Payload& payload, std::uint64_t jobs)
      : log_(varve::Log::open(directory, {.delete_consumed = true}).value()),
        worker_(log_.open_reader("worker").value()) {
    for (std::uint64_t job = 0; job < jobs; ++job)
      log_.append({.value = varve::bytes(payload(job))}, {varve::Ack::os}).value();
    log_.sync().value();
  }

  template <class Work>
  void finish(std::uint64_t job, Work&& work) {
    require(worker_.advance() && worker_.record().offset.value == job, "a job is missing");
    work(varve::text(worker_.record().value.value()));
    worker_.commit().value();
  }

 private:
  varve::Log log_;
  varve::Reader worker_;
};

#ifdef VARVE_BENCH_PEERS
class SqliteQueue {
 public:
  SqliteQueue(const fs::path& directory, const Payload& payload, std::uint64_t jobs)
      : table_(directory, Safety::power), worker_(table_) {
    table_.append(payload, 0, jobs);
  }

  template <class Work>
  void finish(std::uint64_t job, Work&& work) {
    worker_.read(job, work);
    table_.remove(job);
  }

 private:
  Sqlite table_;
  Sqlite::Reader worker_;
};
#endif

void evict(const fs::path& directory) {
  for (const fs::directory_entry& entry : fs::directory_iterator(directory)) {
    const RawFile file(entry.path(), O_RDONLY);
    file.sync();
    require(::posix_fadvise(file.fd(), 0, 0, POSIX_FADV_DONTNEED) == 0, "cannot evict a file");
  }
}

double bytes_from_disk() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_inblock) * 512;
}

// Returns their size.
double read_files(const fs::path& directory) {
  const AlignedBuffer block(1u << 20);
  double bytes = 0;
  for (const fs::path& path : segment_files(directory)) {
    const RawFile file(path, O_RDONLY);
    for (ssize_t got = 0; (got = ::read(file.fd(), block.data(), block.size())) > 0;)
      bytes += static_cast<double>(got);
  }
  return bytes;
}

// Each step begins with none of the log in the page cache.
void read_cold(Sample& sample) {
  const std::uint64_t records = scaled(1'000'000);
  const std::uint64_t reads = scaled(1000);
  const Directory directory;
  const fs::path path = directory / "log";
  const Payload payload(1000);
  {
    VarveStore store(path, Safety::process);
    for (std::uint64_t number = 0; number < records; ++number) store.append(payload(number));
  }
  evict(path);
  const Stopwatch bare;
  const double bytes = read_files(path);
  sample.set("bare_bytes_per_s", bytes / bare.seconds());

  evict(path);
  {
    const Stopwatch scan;
    VarveStore store(path, Safety::process);
    std::uint64_t seen = 0;
    VarveStore::Reader(store).scan([&](std::uint64_t, std::string_view) { ++seen; });
    require(seen == records, "records are missing");
    sample.set("scan_bytes_per_s", bytes / scan.seconds());
  }

  evict(path);
  VarveStore store(path, Safety::process);
  VarveStore::Reader reader(store);
  std::mt19937_64 random(records);
  const double before = bytes_from_disk();
  sample.time(reads, [&] {
    for (std::uint64_t i = 0; i < reads; ++i) {
      const std::uint64_t number = random() % records;
      reader.read(number, [&](std::string_view value) { payload.check(number, value); });
    }
  });
  if (bytes_from_disk() == before) skip("this file system does not count what it reads");
  sample.set("disk_bytes", (bytes_from_disk() - before) / static_cast<double>(reads));
}

template <class Store>
void add_trimmed(const std::string& name) {
  add("steady/appends/" + name, [](Sample& sample) { append_trimmed<Store>(sample, 100, 1); });
  add("steady/batches/" + name, [](Sample& sample) { append_trimmed<Store>(sample, 1024, 100); });
}

const Registration samples([] {
  add_trimmed<VarveStore>("varve");
  add("steady/jobs/varve", finish_jobs<VarveQueue>);
  add("steady/cold", read_cold);
#ifdef VARVE_BENCH_PEERS
  add_trimmed<LmdbWriteMap>("lmdb_writemap");
  add("steady/jobs/sqlite", finish_jobs<SqliteQueue>);
#endif
});

}  // namespace
}  // namespace bench
