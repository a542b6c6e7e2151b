// A correct program: writers, a reader and a subscription share a log that rolls and is trimmed.
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include <varve/log.hpp>

namespace {

constexpr std::uint64_t rounds = 400;
constexpr std::uint64_t batch_records = 4;
constexpr std::uint64_t total = 2 * rounds * (1 + batch_records);

// A copy, because the sanitizer checks the bytes that memcpy reads.
bool check(const varve::RecordView& record) {
  if (std::string(varve::text(*record.value)).back() != 'x') std::abort();
  return true;
}

void write(varve::Log& log) {
  for (std::uint64_t round = 0; round < rounds; ++round) {
    const std::string value(round % 50 == 0 ? 10'000 : 200, 'x');
    const std::vector<varve::Record> batch(batch_records, {.value = varve::bytes(value)});
    log.append(batch[0], {round % 10 == 0 ? varve::Ack::disk : varve::Ack::os}).value();
    log.append(batch, {varve::Ack::os}).value();
  }
  log.sync().value();
}

void read(const varve::Log& log, varve::Visible visible) {
  varve::Reader reader = log.reader({0}, {.visible = visible});
  while (reader.next_offset().value < total) {
    reader.wait(std::chrono::seconds(1)).value();
    for (const varve::RecordView& record : reader) check(record);
  }
}

}  // namespace

int main() try {
  varve::Log log = varve::Log::open("log", {.segment_bytes = 128u << 10}).value();
  const auto subscription = log.subscribe({0}, check).value();
  {
    const std::jthread writers[] = {std::jthread([&] { write(log); }),
                                    std::jthread([&] { write(log); })};
    const std::jthread durable([&] { read(log, varve::Visible::durable); });
    read(log, varve::Visible::committed);
  }
  log.truncate_prefix({total / 2}).value();
  return log.close() ? 0 : 1;
} catch (const varve::Exception&) {
  return 1;
}
