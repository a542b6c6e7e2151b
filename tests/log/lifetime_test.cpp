// Handles whose last owner is one of their own handlers.
#include <atomic>
#include <future>

#include "support/comes_true.hpp"
#include "support/encoded.hpp"
#include "varve/journal.hpp"

namespace varve::test {
namespace {

TEST_CASE("lifetime: a handler that destroys its log closes it there", "[async][lifetime]") {
  const bool submits = GENERATE(false, true);
  const bool threaded = GENERATE(false, true);
  const bool journaled = GENERATE(false, true);
  CAPTURE(submits, threaded, journaled);
  const auto storage = make_memory_storage();
  Options options = with_app_codec();
  if (threaded) options.background = Background::thread;
  if (journaled) options.journal = varve::Journal::open(make_memory_storage()).value();
  std::atomic<int> stored = 0;
  std::atomic<int> stored_at_end = -1;
  std::shared_ptr<Log> owner(new Log(open_log(storage, std::move(options))), [&](const Log* log) {
    delete log;
    stored_at_end = stored.load();
  });
  Log& log = *owner;
  const Encoded one(Encoded::Pairs{{"a", "1"}});
  const auto add = [&](SubmitHandler done) {
    const auto added = submits ? one.submit(log, Ack::disk, std::move(done))
                               : log.append_async(Record(), {}, std::move(done));
    REQUIRE(added);
  };
  std::promise<void> resume;
  add([last = std::move(owner), resumed = resume.get_future().share()](const auto&) {
    resumed.wait();
  });
  for (int i = 0; i < 9; ++i)
    add([&](const Result<OffsetRange>& range) { stored += range ? 1 : 0; });
  resume.set_value();
  if (!threaded) REQUIRE(log.tick());

  REQUIRE(comes_true([&] { return stored_at_end >= 0; }));
  CHECK(stored_at_end == 9);
  {
    const Log reopened = open_log(storage, with_app_codec());
    CHECK(reopened.recovery().clean);
    CHECK(reopened.end_offset() == Offset{10});
  }
  CHECK(comes_true([&] { return storage.use_count() == 1; }));
}

TEST_CASE("lifetime: close may release the last owner of its log", "[async][lifetime]") {
  const auto storage = make_memory_storage();
  auto owner = std::make_shared<Log>(open_log(storage));
  Log& log = *owner;
  log.append_async(Record(), {}, [last = std::move(owner)](const auto&) {}).value();
  CHECK(log.close());
  CHECK(storage.use_count() == 1);
}

TEST_CASE("lifetime: a handler may destroy its subscription", "[subscribe][lifetime]") {
  Log log = open_log(make_memory_storage());
  const auto calls = std::make_shared<std::atomic<int>>(0);
  std::optional<Subscription> subscription;
  subscription = log.subscribe({0},
                               [&subscription, calls](const RecordView&) {
                                 subscription.reset();
                                 ++*calls;
                                 return true;
                               })
                     .value();
  REQUIRE(log.append(std::vector<Record>(3)));
  REQUIRE(comes_true([&] { return calls.use_count() == 1; }));
  CHECK(*calls == 1);
}

}  // namespace
}  // namespace varve::test
