// The tests of varve/asio.hpp. The including file defines the namespace `io` and VARVE_TEST_ASIO.
#pragma once

#include <thread>

#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"
#include "varve/asio.hpp"
#include "varve/stream/broker.hpp"

namespace varve::test {
namespace {

inline io::awaitable<void> append_all(Log& log, std::vector<Result<OffsetRange>>& results) {
  const auto loop = std::this_thread::get_id();
  const Record record{.value = bytes("a")};
  results.push_back(co_await async_append(log, record, {}, io::use_awaitable));
  varve::Batch batch;
  batch.add("b").add("c");
  results.push_back(co_await async_append(log, batch, os_ack, io::use_awaitable));
  batch.clear();
  results.push_back(co_await async_append(log, batch, {}, io::use_awaitable));
  CHECK(std::this_thread::get_id() == loop);
  CHECK(log.close());
}

inline io::awaitable<void> follow(Reader reader, std::string& values, Result<void>& ended) {
  while (ended) {
    for (const RecordView& record : reader) values += text(*record.value);
    ended = co_await async_wait(reader, io::use_awaitable);
  }
}

TEST_CASE(VARVE_TEST_ASIO ": coroutines append to a log and follow it", "[asio]") {
  Log log = open_log(make_memory_storage(), {});
  std::vector<Result<OffsetRange>> results;
  std::string values;
  Result<void> ended;
  io::io_context loop;
  io::co_spawn(loop, follow(log.reader({0}), values, ended), io::detached);
  io::co_spawn(io::make_strand(loop), append_all(log, results), io::detached);
  loop.run();
  REQUIRE(results.size() == 3);
  CHECK(results[0].value() == OffsetRange{{0}, {1}});
  CHECK(results[1].value() == OffsetRange{{1}, {3}});
  CHECK(fails_with(results[2], Errc::invalid_argument));
  CHECK(values == "abc");
  CHECK(fails_with(ended, Errc::closed));
}

inline io::awaitable<void> append_with_room(Log& log, Result<OffsetRange>& result) {
  const Record record{.value = bytes("a")};
  const Result<void> room = co_await async_wait_room(log, io::use_awaitable);
  if (room) result = co_await async_append(log, record, {}, io::use_awaitable);
}

TEST_CASE(VARVE_TEST_ASIO ": a coroutine awaits room in a full log", "[asio]") {
  Log log = open_log(make_memory_storage(), {.segment_bytes = small_segment,
                                             .log_bytes_max = std::uint64_t{2} * small_segment});
  fill_segments(log, 3);
  Result<OffsetRange> result = log.append(std::vector<Record>(1));
  io::io_context loop;
  io::co_spawn(loop, append_with_room(log, result), io::detached);
  loop.poll();
  CHECK(fails_with(result, Errc::full));
  REQUIRE(log.truncate_prefix(log.end_offset()));
  loop.run();
  CHECK(result);
}

TEST_CASE(VARVE_TEST_ASIO ": a wait completes once, with its record or its cancellation",
          "[asio]") {
  Log log = open_log(make_memory_storage());
  for (std::uint64_t offset = 0; offset < 200; ++offset) {
    io::io_context loop;
    io::cancellation_signal signal;
    std::vector<Result<void>> results;
    const auto note = [&](const Result<void>& result) { results.push_back(result); };
    async_wait(log, {offset},
               io::bind_cancellation_slot(signal.slot(), io::bind_executor(loop, note)));
    const bool races = offset % 2 == 1;
    if (races) REQUIRE(append_text(log, "a"));
    signal.emit(io::cancellation_type::terminal);
    CHECK(results.empty());
    loop.run();
    REQUIRE(results.size() == 1);
    if (!races || !results[0]) CHECK(fails_with(results[0], std::errc::operation_canceled));
    if (!races) REQUIRE(append_text(log, "a"));
    CHECK_FALSE(signal.slot().has_handler());
  }
}

TEST_CASE(VARVE_TEST_ASIO ": a context may be destroyed before its operations end", "[asio]") {
  Log log = open_log(make_memory_storage());
  const auto calls = std::make_shared<int>(0);
  std::string values;
  Result<void> ended;
  {
    io::io_context loop;
    const auto count = [calls](const auto&) { ++*calls; };
    async_wait(log, {0}, Visible::durable, io::bind_executor(loop, count));
    io::co_spawn(loop, follow(log.reader({0}), values, ended), io::detached);
    async_append(log, {.value = bytes("a")}, {}, io::bind_executor(loop, count));
    loop.poll();
  }
  CHECK(calls.use_count() == 1);
  REQUIRE(log.tick());
  CHECK(read_values(log, {0}) == std::vector<std::string>{"a"});
  CHECK(*calls == 0);
  CHECK(values.empty());
}

TEST_CASE(VARVE_TEST_ASIO ": the completing thread neither moves nor destroys a handler",
          "[asio]") {
  struct Witness {  // move-only, and its moved-from shells count too
    explicit Witness(int& count) : elsewhere(count) {}
    Witness(Witness&&) = default;
    ~Witness() { elsewhere += std::this_thread::get_id() != loop ? 1 : 0; }

    int& elsewhere;
    std::thread::id loop = std::this_thread::get_id();
  };
  Log log = open_log(make_memory_storage());
  int elsewhere = 0;
  bool stored = false;
  io::io_context loop;
  async_append(log, {.value = bytes("a")}, {},
               io::bind_executor(loop, [&, witness = Witness(elsewhere)](const auto& offsets) {
                 stored = offsets.has_value();
               }));
  std::thread([&] { log.tick().value(); }).join();
  loop.run();
  CHECK(stored);
  CHECK(elsewhere == 0);
}

#ifdef VARVE_TEST_STREAM
inline io::awaitable<void> echo(stream::Producer& producer, stream::Consumer& consumer,
                                std::string& seen) {
  const Record record{.value = bytes("a")};
  const auto stored = co_await async_append(producer, "t", record, io::use_awaitable);
  CHECK(stored.value().offset == Offset{0});
  while (seen.empty()) {
    if (const auto message = consumer.try_next().value())
      seen = text(*message->record.value);
    else
      (co_await async_wait(consumer, io::use_awaitable)).value();
  }
  const auto committed = co_await async_commit(consumer, io::use_awaitable);
  CHECK(committed);
}

TEST_CASE(VARVE_TEST_ASIO ": a coroutine produces, consumes and commits", "[asio]") {
  const TempDir directory;
  stream::Broker broker = stream::Broker::open(directory.path()).value();
  broker.create_topic("t").value();
  stream::Producer producer = broker.producer().value();
  stream::Consumer consumer = broker.consumer({"t"}, {.group = "g"}).value();
  std::string seen;
  io::io_context loop;
  io::co_spawn(loop, echo(producer, consumer, seen), io::detached);
  loop.run();
  CHECK(seen == "a");
  CHECK(broker.groups().value().at(0).positions.at(0).committed.offset == Offset{1});
}
#endif

}  // namespace
}  // namespace varve::test
