#include "varve/shared_reader.hpp"

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace shared_reader_tests {

using namespace std::chrono_literals;

struct Pool {
  explicit Pool(int count) {
    for (int i = 0; i < count; ++i) REQUIRE(append_text(log, std::string(1000, 'x')));
  }
  Offset take() { return jobs.take(0ms).value().value().offset; }
  Offset stored() const { return log.readers().value().at(0).offset; }

  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  SharedReader jobs{log.open_reader("pool").value()};
};

TEST_CASE("shared reader: stores the first unfinished job", "[log][shared_reader]") {
  Pool pool(4);
  for (std::uint64_t offset = 0; offset < 3; ++offset) CHECK(pool.take() == Offset{offset});
  REQUIRE(pool.jobs.done({1}));
  CHECK(pool.stored() == Offset{0});
  for (const std::uint64_t wrong : {1U, 3U})
    CHECK(fails_with(pool.jobs.done({wrong}), Errc::invalid_argument, {"not taken"}));
  REQUIRE(pool.jobs.done({0}));
  CHECK(pool.stored() == Offset{2});
  CHECK(pool.take() == Offset{3});
  REQUIRE(pool.jobs.done({3}));
  CHECK(!pool.jobs.take(1ms).value());
  pool.jobs = SharedReader(pool.log.reader({}));
  CHECK(fails_with(pool.jobs.take(0ms), Errc::invalid_argument, {"open_reader"}));
  CHECK(pool.log.open_reader("pool").value().next_offset() == Offset{2});
}

TEST_CASE("shared reader: calls that wait share one commit", "[log][shared_reader]") {
  Pool pool(9);
  for (int i = 0; i < 8; ++i) pool.take();
  std::promise<void> release;
  std::atomic<int> syncs = 0;
  pool.storage->on_call([&, released = release.get_future().share()](StorageOp op, auto) {
    if (op == StorageOp::sync && ++syncs == 1) released.wait();
  });
  auto first = std::async(std::launch::async, [&] { return pool.jobs.done({0}); });
  CHECK(comes_true([&] { return syncs == 1; }));
  CHECK(pool.take() == Offset{8});  // a running commit holds back neither this nor later jobs
  for (std::uint64_t offset = 7; offset > 1; --offset) CHECK(pool.jobs.done({offset}));
  auto second = std::async(std::launch::async, [&] { return pool.jobs.done({1}); });
  release.set_value();
  CHECK(first.get());
  CHECK(second.get());
  pool.storage->on_call({});
  CHECK(syncs == 2);
  CHECK(pool.stored() == Offset{8});
}

TEST_CASE("shared reader: a later call repeats a failed commit", "[log][shared_reader]") {
  Pool pool(2);
  pool.take();
  pool.take();
  REQUIRE(pool.jobs.done({1}));
  pool.storage->inject({.ops = {StorageOp::write}, .name = ".pin"});
  CHECK(fails_with(pool.jobs.done({0}), std::errc::io_error));
  CHECK(pool.stored() == Offset{0});
  CHECK(!pool.jobs.take(0ms).value());
  CHECK(pool.stored() == Offset{2});
}

TEST_CASE("shared reader: stays before damage until a caller skips it", "[log][shared_reader]") {
  Pool pool(10);
  REQUIRE(pool.log.roll());
  REQUIRE(pool.storage->flip_bit("00000000000000000000.log", std::uint64_t{8} * 9'000));
  std::vector<Offset> running;
  auto job = pool.jobs.take(0ms);
  for (; job.has_value(); job = pool.jobs.take(0ms)) running.push_back(job->value().offset);
  const OffsetRange lost = job.error().damaged_offsets().value();
  REQUIRE((!running.empty() && lost.end < Offset{10}));
  auto other = std::async(std::launch::async, [&] { return pool.jobs.take(0ms); });
  CHECK(fails_with(other.get(), Errc::corrupt));
  for (const Offset offset : running) REQUIRE(pool.jobs.done(offset));
  CHECK(pool.stored() == lost.begin);
  CHECK(fails_with(pool.jobs.take(0ms), Errc::corrupt));
  CHECK(fails_with(pool.jobs.skip_to({11}), Errc::offset_out_of_range, {"ends at 10"}));
  REQUIRE(pool.jobs.skip_to(lost.end));
  CHECK(pool.take() == lost.end);
  REQUIRE(pool.jobs.skip_to(lost.end));  // by another worker that has got the error
  REQUIRE(pool.jobs.done(lost.end));
  CHECK(pool.stored() == lost.end + 1);
}

TEST_CASE("shared reader: commits a skip that no job follows", "[log][shared_reader]") {
  Pool pool(8);
  REQUIRE(pool.log.roll());
  REQUIRE(pool.storage->flip_bit("00000000000000000000.log", std::uint64_t{8} * 11'500));
  int reports = 0;
  for (;;) {
    const auto job = pool.jobs.take(0ms);
    if (job.has_value() && !*job) break;
    if (job.has_value())
      REQUIRE(pool.jobs.done((*job)->offset));
    else
      REQUIRE((++reports == 1 && pool.jobs.skip_to(job.error().damaged_offsets().value().end)));
  }
  CHECK(reports == 1);
  CHECK(pool.stored() == Offset{8});
}

TEST_CASE("shared reader: skips no job that replaces a truncated one", "[log][shared_reader]") {
  Pool pool(3);
  for (int i = 0; i < 3; ++i) pool.take();
  REQUIRE(pool.log.truncate_suffix({1}));
  for (int i = 0; i < 3; ++i) REQUIRE(append_text(pool.log, "new"));
  for (std::uint64_t offset = 0; offset < 3; ++offset) REQUIRE(pool.jobs.done({offset}));
  CHECK(fails_with(pool.jobs.take(0ms), Errc::offset_out_of_range));
  CHECK(fails_with(pool.jobs.skip_to({4}), Errc::offset_out_of_range, {"truncated"}));
  CHECK(pool.stored() == Offset{1});
}

TEST_CASE("shared reader: threads get each job once, until it ends", "[log][shared_reader]") {
  constexpr std::uint64_t count = 600;
  const auto storage = make_memory_storage();
  Log log = open_log(storage, {.log_bytes_max = 128u << 10, .delete_consumed = true});
  Log outside = open_log(storage, read_only());
  Log& consumer = GENERATE(false, true) ? outside : log;
  SharedReader jobs(consumer.open_reader("pool").value());
  std::mutex mutex;
  std::multiset<Offset> handled;
  const auto work = [&]() -> Error {
    for (;;) {
      const auto job = jobs.take(std::chrono::milliseconds::max());
      if (!job.has_value()) return job.error();
      const Offset offset = job->value().offset;
      if (offset.value % 7 == 0) std::this_thread::yield();
      if (log.readers().value().at(0).offset > offset) return {Errc::failed, "passed a job"};
      if (const auto done = jobs.done(offset); !done) return done.error();
      const std::lock_guard lock(mutex);
      handled.insert(offset);
    }
  };
  std::vector<std::future<Error>> workers(6);
  for (auto& worker : workers) worker = std::async(std::launch::async, work);
  for (std::uint64_t i = 0; i < count; ++i)
    CHECK(append_text(log, std::string(1000, 'x'), {.ack = Ack::os, .room_timeout = 30s}));
  CHECK(comes_true([&] { return log.readers().value().at(0).offset == Offset{count}; }));
  if (GENERATE(false, true))
    jobs.stop();
  else
    CHECK(consumer.close());
  for (auto& worker : workers) CHECK(fails_with(Result<void>(worker.get()), Errc::closed));
  CHECK(handled.size() == count);
  CHECK(std::set(handled.begin(), handled.end()).size() == count);
}

}  // namespace shared_reader_tests
}  // namespace varve::test
