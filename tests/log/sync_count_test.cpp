// How many syncs and threads the small changes of a log take.
#include <pthread.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "varve/detail/index/index.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/embedding.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace sync_count_tests {

template <class Change>
std::uint64_t syncs_of(const FaultyStorage& storage, const Change& change) {
  const auto syncs = [&] {
    return storage.calls(StorageOp::sync) + storage.calls(StorageOp::sync_names);
  };
  const std::uint64_t before = syncs();
  change();
  return syncs() - before;
}

TEST_CASE("sync count: creating, reopening and trimming take few syncs", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto append_one = [&] {
    Log log = open_log(storage);
    REQUIRE(append_text(log, "x", {Ack::disk}));
    REQUIRE(log.close());
  };
  CHECK(syncs_of(*storage, append_one) <= 10);  // a directory's parent takes one more
  CHECK(syncs_of(*storage, append_one) <= 5);
  Log log = open_log(storage);
  REQUIRE(append_text(log, "x", {Ack::disk}));
  CHECK(syncs_of(*storage, [&] { REQUIRE(log.truncate_prefix({1})); }) == 1);
}

TEST_CASE("sync count: overwriting the last record takes six syncs", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, {.background = Background::manual});
  const std::size_t first_bytes = GENERATE(10U, 700'000U);  // a large segment keeps its file
  for (int i = 0; i < 2; ++i) REQUIRE(append_text(log, std::string(first_bytes, 'x'), {Ack::disk}));
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 2; ++i) REQUIRE(append_text(log, "x", {Ack::disk}));
    CHECK(syncs_of(*storage, [&] {
            REQUIRE(log.truncate_suffix(log.end_offset() - 1));
            REQUIRE(append_text(log, "y", {Ack::disk}));
          }) <= 6);
  }
}

TEST_CASE("sync count: overwriting a part of a batch takes eight syncs", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  for (const Ack ack : {Ack::os, Ack::os, Ack::disk}) REQUIRE(append_text(log, "x", {ack}));
  CHECK(syncs_of(*storage, [&] { REQUIRE(log.truncate_suffix({2})); }) <= 4);
  CHECK(syncs_of(*storage, [&] { REQUIRE(append_text(log, "y", {Ack::disk})); }) <= 4);
}

TEST_CASE("sync count: a checkpoint takes four syncs with its records", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  REQUIRE(append_text(log, "x", {Ack::disk}));
  const Offset last = append_text(log, "x", {Ack::os}).value();
  CHECK(syncs_of(*storage, [&] { REQUIRE(log.checkpoint(last + 1, bytes("state"))); }) <= 4);
}

TEST_CASE("sync count: closing adds to the index of the last closing", "[log][sync]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  const auto reopen_and_append = [&](int count) {
    Log log = open_log(storage, {.background = Background::manual});
    while (count-- > 0) REQUIRE(append_text(log, std::string(5000, 'x')));
    REQUIRE(log.close());
  };
  reopen_and_append(100);
  const std::uint64_t renames = storage->calls(StorageOp::rename);
  reopen_and_append(3);
  CHECK(storage->calls(StorageOp::rename) == renames);

  const detail::Manifest manifest = *detail::load_manifest(*storage).value();
  const detail::SegmentMeta& last = manifest.segments.back();
  const auto index = detail::Index::load(*storage, {0}, {manifest.log, last.id, last.end_position});
  REQUIRE(index);
  CHECK(index->find(Offset{102})->offset > 100);
}

// How many threads start for `use`. Its logs are gone when it returns, and so are their threads.
template <class Use>
int threads_of(const Use& use) {
  const auto started = std::make_shared<std::atomic<int>>(0);
  set_thread_hook([started](std::string_view) { ++*started; });
  use();
  set_thread_hook({});
  return *started;
}

TEST_CASE("thread count: the first work starts a thread, and opening does not", "[log][threads]") {
  const auto storage = make_memory_storage();
  CHECK(threads_of([&] { (void)open_log(storage, {}); }) == 0);
  CHECK(threads_of([&] {
          Log log = open_log(storage, {.segment_bytes = 64U << 10U});
          for (int i = 0; i < 40; ++i) REQUIRE(append_text(log, std::string(1000, 'x')));
          CHECK(comes_true([&] { return storage->stat("spare.log").has_value(); }));
        }) > 0);
  CHECK(threads_of([&] { (void)open_log(storage, {}); }) == 0);
}

TEST_CASE("thread count: one record starts no thread and prepares no spare", "[log][threads]") {
  const auto storage = make_memory_storage();
  const Options options{.segment_bytes = 64U << 10U};
  const Ack ack = GENERATE(Ack::os, Ack::disk);
  const auto append_one = [&] {
    Log log = open_log(storage, options);
    REQUIRE(append_text(log, std::string(5000, 'x'), {ack}));
    CHECK_FALSE(storage->stat("spare.log"));
    REQUIRE(log.close());
  };
  CHECK(threads_of(append_one) == 0);
  {
    Log log = open_log(storage, options);
    REQUIRE(log.roll());
    for (int i = 0; i < 40; ++i) REQUIRE(append_text(log, std::string(1000, 'x')));
  }
  CHECK(threads_of(append_one) == 0);  // with a sealed segment, and the active one half full
}

#ifdef __GLIBC__
TEST_CASE("thread count: without threads, timers are refused and nothing waits", "[log][threads]") {
  const auto storage = make_memory_storage();
  Options timed;
  timed.sync.every = std::chrono::seconds(1);
  pthread_attr_t usual{};
  REQUIRE(pthread_getattr_default_np(&usual) == 0);
  pthread_attr_t huge = usual;
  pthread_attr_setstacksize(&huge, std::size_t{1} << (sizeof(void*) == 8 ? 47U : 31U));
  const std::unique_ptr<pthread_attr_t, int (*)(const pthread_attr_t*)> restore(
      &usual, &pthread_setattr_default_np);
  REQUIRE(pthread_setattr_default_np(&huge) == 0);

  constexpr auto no_thread = std::errc::resource_unavailable_try_again;
  CHECK(fails_with(Log::open(storage, timed), no_thread));
  Log log = open_log(storage, {});
  CHECK(fails_with(log.set_retention({.bytes = 1U << 30U}), no_thread));
  CHECK(fails_with(log.append_async({.value = bytes("x")}, {}, {}), no_thread));
  for (int i = 0; i < 4; ++i) REQUIRE(append_text(log, std::string(700'000, 'x'), {Ack::disk}));
  REQUIRE(log.truncate_suffix({3}));
  const SegmentInfo shortened = log.segments().front();
  CHECK(storage->stat(shortened.file).value().size == shortened.bytes);
}
#endif

}  // namespace sync_count_tests
}  // namespace varve::test
