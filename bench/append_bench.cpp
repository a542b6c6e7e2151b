// Appending what is to survive the death of the process: varve's Ack::os and what peers call their
// default, against write(2). Means and latencies are different samples: reading the clock takes as
// long as appending.
#include <cstdint>
#include <string>
#include <vector>

#include "peers/stores.hpp"
#include "support/mapped_log.hpp"
#include "support/process.hpp"

namespace {

using namespace bench;

// How many records are appended before the clock starts: memory is touched, files have a size.
constexpr std::uint64_t warm_up = 20'000;

template <class Store>
void append(Sample& sample, std::uint64_t records) {
  const Directory directory;
  Store store(directory / "log", Safety::process);
  const Payload payload(100);
  std::uint64_t number = 0;
  const auto append_until = [&](std::uint64_t end) {
    for (; number < end; ++number) require(store.append(payload(number)) == number, "wrong offset");
  };
  append_until(warm_up);
  sample.time(records, [&] { append_until(warm_up + records); });
  check_ends(store, payload, number);
}

// The first appends of a process. Before them the page cache is filled and emptied, so that every
// contender gets pages that the hypervisor has mapped, whichever ran before it.
template <class Store>
void append_fresh(Sample& sample) {
  const std::uint64_t records = scaled(5'000'000);
  {
    const Directory directory;
    const RawFile file(directory / "raw", O_WRONLY | O_CREAT);
    const AlignedBuffer block(2u << 20);
    for (std::uint64_t at = 0; at < records * 128; at += block.size())
      file.write(block.data(), block.size());
  }
  append<Store>(sample, records);
}

template <class Store>
void append_latency(Sample& sample, std::uint64_t records) {
  const Directory directory;
  Store store(directory / "log", Safety::process);
  const Payload payload(100);
  for (std::uint64_t number = 0; number < warm_up; ++number) store.append(payload(number));
  Latencies latencies(records);
  std::uint64_t last = ticks();
  for (std::uint64_t number = warm_up; number < warm_up + records; ++number) {
    require(store.append(payload(number)) == number, "wrong offset");
    const std::uint64_t now = ticks();
    latencies.add(now - last);
    last = now;
  }
  check_ends(store, payload, warm_up + records);
  sample.set(latencies);
}

template <class Store>
void append_batches(Sample& sample, std::size_t record_bytes, std::uint64_t records) {
  constexpr std::size_t batch = 100;
  const Directory directory;
  Store store(directory / "log", Safety::process);
  const Payload payload(record_bytes);
  std::uint64_t number = 0;
  const auto append_until = [&](std::uint64_t end) {
    for (; number < end; number += batch) store.append(payload, number, batch);
  };
  append_until(warm_up);
  sample.time(records, [&] { append_until(warm_up + records); });
  check_ends(store, payload, number);
}

// How many records a store appends one by one in some 0.15 s.
template <class Store>
constexpr std::uint64_t work = 25'000;
template <>
constexpr std::uint64_t work<VarveStore> = 1'500'000;
#ifdef VARVE_BENCH_PEERS
template <>
constexpr std::uint64_t work<RocksDb> = 50'000;
template <>
constexpr std::uint64_t work<LevelDb> = 100'000;
template <>
constexpr std::uint64_t work<LmdbWriteMap> = 300'000;
#endif

// Registers `body`, which is run twice: the second time counts. It fills memory that was in use a
// moment ago, as where appending goes on all day; a virtual machine that was idle must first get
// its pages back from the host.
template <class Body>
void add_warm(const std::string& name, Body body) {
  add(name, [=](Sample& sample) {
    body(sample);
    body(sample);
  });
}

template <class Store>
void add_batches(const std::string& name, std::uint64_t records) {
  add_warm("batch/" + name + "/100", [=](Sample& sample) {
    append_batches<Store>(sample, 100, scaled(records) / 100 * 100);
  });
  add_warm("batch/" + name + "/1024", [=](Sample& sample) {
    append_batches<Store>(sample, 1024, scaled(records) / 1000 * 100);
  });
}

const Registration samples([] {
  for_each_store([]<class Store>(Contender<Store> contender) {
    const std::string name = contender.name;
    add_warm("append/" + name, [](Sample& sample) { append<Store>(sample, scaled(work<Store>)); });
    add_warm("append_latency/" + name,
             [](Sample& sample) { append_latency<Store>(sample, scaled(work<Store> / 2)); });
    add_batches<Store>(name, std::max<std::uint64_t>(work<Store>, 250'000));
  });
  add_warm("append/write", [](Sample& sample) { append<WriteLog>(sample, scaled(350'000)); });
  add_warm("append_latency/write",
           [](Sample& sample) { append_latency<WriteLog>(sample, scaled(250'000)); });
  add_warm("append/buffer", [](Sample& sample) { append<BufferedLog>(sample, scaled(3'000'000)); });
  add_batches<BufferedLog>("buffer", 3'000'000);
  add("append_fresh/varve", append_fresh<VarveStore>);
  add("append_fresh/mapping", append_fresh<MappedLog>);
});

}  // namespace
