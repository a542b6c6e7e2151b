#include <asio/bind_cancellation_slot.hpp>
#include <asio/bind_executor.hpp>
#include <asio/co_spawn.hpp>
#include <asio/detached.hpp>
#include <asio/io_context.hpp>
#include <asio/strand.hpp>
#include <asio/use_awaitable.hpp>
#include <iostream>

namespace io = asio;
#define VARVE_TEST_ASIO "asio"
#include "operations.hpp"

namespace varve::test {

TEST_CASE("asio: the first coroutine of the guide appends a record", "[asio]") {
  const TempDir directory;
  const auto previous = std::filesystem::current_path();
  std::filesystem::current_path(directory.path());
#include "first_coroutine.inc"
  CHECK(read_values(orders, {0}) == std::vector<std::string>{"paid"});
  CHECK(orders.close());
  std::filesystem::current_path(previous);
}

TEST_CASE("asio: the loop of the guide copies records of any size", "[asio]") {
#include "copy_loop.inc"
  Log source = Log::open(make_memory_storage()).value();
  Log target = Log::open(make_memory_storage()).value();
  std::vector<std::string> values;
  for (int i = 0; i < 150; ++i) {
    values.push_back(std::to_string(i) + std::string(i == 120 ? 1'040'000 : 11'000, 'x'));
    REQUIRE(source.append({.value = bytes(values.back())}, os_ack));
  }
  io::io_context loop;
  io::co_spawn(loop, copy(source.reader({0}), target), [](const std::exception_ptr& thrown) {
    if (thrown) std::rethrow_exception(thrown);
  });
  REQUIRE(source.close());
  loop.run();
  std::vector<std::string> copied;
  for (const RecordView& record : target.reader({0})) copied.emplace_back(text(*record.value));
  CHECK((copied == values));
}

}  // namespace varve::test
