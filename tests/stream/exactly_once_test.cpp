// VARVE_STREAM_SEEDS=N runs more seeds.
#include <algorithm>
#include <cstdlib>

#include "stream/rig.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::stream {
namespace {

constexpr std::size_t input_records = 120;

Strings read_output(Rig& rig) {
  Strings all;
  for (std::int32_t i = 0; i < 3; ++i)
    for (std::string& value : rig.read(Isolation::read_committed, {"out", i}))
      all.push_back(std::move(value));
  std::sort(all.begin(), all.end());
  return all;
}

// Copies `left` records from "in" to "out", and aborts some transactions on purpose.
Result<void> copy_records(Broker& broker, std::size_t left, std::mt19937_64& dice,
                          std::size_t& acknowledged) {
  VARVE_TRY_ASSIGN(Producer producer,
                   broker.producer({.transactional_id = "copy", .batch_bytes = 2000}));
  VARVE_TRY_ASSIGN(Consumer consumer, broker.consumer({"in"}, {.group = "copy"}));
  while (left > 0) {
    VARVE_TRY_ASSIGN(Transaction transaction, producer.begin());
    const std::size_t count = std::min<std::size_t>(left, 1 + dice() % 8);
    for (std::size_t i = 0; i < count; ++i) {
      VARVE_TRY_ASSIGN(const auto message, consumer.next(patience));
      REQUIRE(message);
      VARVE_TRY(producer.send("out", {message->record.key, message->record.value}));
    }
    if (dice() % 4 == 0) {
      VARVE_TRY(producer.flush());
      VARVE_TRY(transaction.abort(consumer));
      continue;
    }
    VARVE_TRY(transaction.commit(consumer));
    acknowledged += count;
    left -= count;
  }
  return {};
}

Strings write_input(Rig& rig) {
  Strings input;
  Producer producer = rig.broker->producer().value();
  for (std::size_t i = 0; i < input_records; ++i) {
    const std::string key = std::to_string(i);
    producer.send("in", {bytes(key), bytes(input.emplace_back(key + std::string(600, '.')))})
        .value();
  }
  producer.flush().value();
  std::sort(input.begin(), input.end());
  return input;
}

TEST_CASE("exactly once: a copy has no loss and no duplicate across power cuts") {
  const char* wanted = std::getenv("VARVE_STREAM_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 4;
  std::uint64_t cuts = 0;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    std::mt19937_64 dice(seed);
    Rig rig;
    rig.create("in", 2);
    rig.create("out", 3, {{"segment.bytes", "16384"}});
    const Strings input = write_input(rig);
    Strings output;
    while (output.size() < input_records) {
      std::size_t acknowledged = output.size();
      rig.volume->lose_power(1 + dice() % 200);
      if (dice() % 4 == 0) {  // so that the power also fails during recovery
        rig.broker.reset();
        if (auto reopened = Broker::open(rig.volume, rig.options))
          rig.broker.emplace(*std::move(reopened));
      }
      if (rig.broker)
        (void)copy_records(*rig.broker, input_records - output.size(), dice, acknowledged);
      rig.cut_power({dice(), static_cast<double>(dice() % 3) / 2});
      ++cuts;

      rig.init("copy");  // ends the open transaction
      const Strings before = std::exchange(output, read_output(rig));
      REQUIRE(output.size() >= acknowledged);
      REQUIRE(std::includes(output.begin(), output.end(), before.begin(), before.end()));
      REQUIRE(std::includes(input.begin(), input.end(), output.begin(), output.end()));
      const auto offset = [&](std::int32_t i) {
        return std::max<std::int64_t>(rig.committed("copy", {"in", i}).offset, 0);
      };
      REQUIRE(offset(0) + offset(1) == std::ssize(output));
    }
  }
  CHECK(cuts > 3 * seeds);
}

}  // namespace
}  // namespace varve::stream
