// The calls of an embedded broker, each beside the same work without topics.
#include <chrono>
#include <cstdint>

#include <varve/stream/broker.hpp>

#include "peers/stores.hpp"

namespace bench {
namespace {

namespace stream = varve::stream;

constexpr std::size_t value_bytes = 100;

// Times `append(value)` for `count` records, after a few that create the files.
template <class Append>
void time_appends(Sample& sample, std::uint64_t count, Append&& append) {
  constexpr std::uint64_t warm_up = 8;
  const Payload payload(value_bytes);
  for (std::uint64_t number = 0; number < warm_up; ++number) append(payload(number));
  sample.time_with_cpu(count, [&] {
    for (std::uint64_t number = 0; number < count; ++number) append(payload(number));
  });
}

void require_records(stream::Broker& broker, std::uint64_t count) {
  stream::Consumer consumer = broker.consumer({"t"}).value();
  for (; count > 0; --count)
    require(consumer.next(std::chrono::seconds(10)).value().has_value(), "a record is missing");
}

void append_to_topic(Sample& sample) {
  const Directory directory;
  stream::Broker broker = stream::Broker::open(directory / "broker").value();
  stream::Producer producer = broker.producer({.ack = varve::Ack::os}).value();
  std::uint64_t count = 0;
  time_appends(sample, scaled(150'000), [&](std::string_view value) {
    producer.append("t", {.value = varve::bytes(value)}).value();
    ++count;
  });
  require_records(broker, count);
}

void commit_transactions(Sample& sample) {
  const Directory directory;
  stream::Broker broker = stream::Broker::open(directory / "broker").value();
  stream::Producer producer = broker.producer({.transactional_id = "bench"}).value();
  std::uint64_t count = 0;
  time_appends(sample, scaled(600), [&](std::string_view value) {
    stream::Transaction transaction = producer.begin().value();
    producer.send("t", {.value = varve::bytes(value)}).value();
    transaction.commit().value();
    ++count;
  });
  require_records(broker, count);
}

template <class Store>
void append_to_store(Sample& sample, Safety safety, std::uint64_t count) {
  const Directory directory;
  Store store(directory / "data", safety);
  time_appends(sample, scaled(count), [&](std::string_view value) { store.append(value); });
}

const Registration samples([] {
  add("stream/append/varve", append_to_topic);
  add("stream/append/log",
      [](Sample& sample) { append_to_store<VarveStore>(sample, Safety::process, 1'000'000); });
  add("stream/transaction/varve", commit_transactions);
#ifdef VARVE_BENCH_PEERS
  add("stream/transaction/lmdb",
      [](Sample& sample) { append_to_store<Lmdb>(sample, Safety::power, 1000); });
#endif
});

}  // namespace
}  // namespace bench
