// Appends that a producer makes on its caller's thread.
#include <csignal>
#include <future>
#include <thread>

#include "stream/base/executor.hpp"
#include "stream/base/idle_turn.hpp"
#include "stream/rig.hpp"
#include "varve/detail/base/thread_role.hpp"

namespace varve::stream {
namespace {

// Occupies all workers of the broker, so that no request can switch to one.
class BusyWorkers {
 public:
  explicit BusyWorkers(Rig& rig) {
    for (std::uint32_t i = 0; i < rig.options.threads; ++i) {
      rig.service().direct().disk_space([this, end = released_](const DiskSpace&) {
        ++busy_;
        (void)end.wait_for(patience);
        --busy_;
      });
    }
    REQUIRE(comes_true([&] { return busy_ == rig.options.threads; }));
  }
  BusyWorkers(const BusyWorkers&) = delete;
  BusyWorkers& operator=(const BusyWorkers&) = delete;
  ~BusyWorkers() {
    release_.set_value();
    while (busy_ != 0) std::this_thread::yield();
  }

  std::uint32_t count() const { return busy_; }

 private:
  std::promise<void> release_;
  const std::shared_future<void> released_ = release_.get_future();
  std::atomic<std::uint32_t> busy_{0};
};

Result<Location> append_text(Producer& producer, std::string_view value) {
  return producer.append("t", {.value = bytes(value)});
}

// The first append of a partition opens its log, on a worker.
Producer opened_producer(Rig& rig, Ack ack) {
  Producer producer = rig.broker->producer({.ack = ack}).value();
  append_text(producer, "first").value();
  REQUIRE(rig.read() == Strings{"first"});
  return producer;
}

TEST_CASE("own appends: one to an idle partition needs no thread of the broker") {
  const Ack ack = GENERATE(Ack::os, Ack::disk);
  Rig rig;
  Producer producer = opened_producer(rig, ack);
  {
    const BusyWorkers workers(rig);
    const Record batch[] = {{.value = bytes("b")}, {.value = bytes("c")}};
    CHECK(append_text(producer, "a").value().offset == Offset{1});
    CHECK(producer.append_batch("t", batch).value().at(1).offset == Offset{3});
    CHECK(code_of(append_text(producer, std::string(100'000, 'x'))) == Errc::message_too_large);
    CHECK(workers.count() == rig.options.threads);
    if (ack == Ack::disk) rig.volume->lose_power();
  }
  if (ack == Ack::disk) rig.cut_power();
  CHECK(rig.read() == Strings{"first", "a", "b", "c"});
}

TEST_CASE("own appends: a batch reads the clock no more often than one record") {
  struct CountingClock final : Environment {
    Timestamp now() noexcept override {
      if (std::this_thread::get_id() == caller) ++readings;
      return Timestamp(1'000'000ms);
    }
    std::uint64_t random() noexcept override { return ++numbers; }

    const std::thread::id caller = std::this_thread::get_id();
    int readings = 0;
    std::atomic<std::uint64_t> numbers{0};
  };
  const auto clock = std::make_shared<CountingClock>();
  Rig rig([&](BrokerOptions& options) { options.environment = clock; });
  Producer producer = opened_producer(rig, Ack::os);
  const BusyWorkers workers(rig);
  clock->readings = 0;
  REQUIRE(append_text(producer, "a"));
  const int for_one = std::exchange(clock->readings, 0);
  const std::vector<Record> batch(20, {.value = bytes("b")});
  CHECK(producer.append_batch("t", batch).value().back().offset == Offset{21});
  CHECK(clock->readings <= for_one);

  CHECK(producer.append_batch("other", {}).value().empty());
  CHECK(rig.service().catalog().topic("other") == nullptr);
}

TEST_CASE("own appends: a thread that varve depends on leaves the append to a worker") {
  Rig rig;
  Producer producer = opened_producer(rig, Ack::os);
  std::future<Result<Location>> appended;
  {
    const BusyWorkers workers(rig);
    appended = std::async(std::launch::async, [&] {
      const detail::ThreadRoleScope role(detail::ThreadRole::service);
      return append_text(producer, "a");
    });
    CHECK(appended.wait_for(50ms) == std::future_status::timeout);
  }
  CHECK(appended.get().value().offset == Offset{1});
}

TEST_CASE("own appends: one neither passes a queued record nor calls its handler") {
  Rig rig;
  Producer producer = opened_producer(rig, Ack::disk);
  std::promise<std::thread::id> handler;
  std::future<std::thread::id> caller;
  {
    const BusyWorkers workers(rig);
    const auto note = [&](const auto&) { handler.set_value(std::this_thread::get_id()); };
    producer.append_async("t", {.value = bytes("queued")}, note).value();
    caller = std::async(std::launch::async, [&] {
      append_text(producer, "later").value();
      return std::this_thread::get_id();
    });
    CHECK(caller.wait_for(50ms) == std::future_status::timeout);
  }
  CHECK(caller.get() != handler.get_future().get());
  producer.flush().value();
  CHECK(rig.read() == Strings{"first", "queued", "later"});
}

TEST_CASE("own appends: a failed sync is an error, and takes the partition offline") {
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) { options.logger = events; });
  Producer producer = opened_producer(rig, Ack::disk);
  rig.volume->folder("t-0")->inject({.ops = {StorageOp::sync}, .times = 1000});
  CHECK(code_of(append_text(producer, "lost")) == Errc::storage_error);
  CHECK(events->count("partition_offline") == 1);
  rig.cut_power();
  CHECK(rig.read() == Strings{"first"});
}

TEST_CASE("own appends: a logger that calls exit() does not wait for its own thread") {
  struct Errors final : Logger {
    void log(const LogEvent& event) override {
      if (event.level != LogLevel::error) return;
      ++(detail::thread_role() == detail::ThreadRole::application ? would_wait : would_not);
    }
    std::atomic<int> would_wait{0};
    std::atomic<int> would_not{0};
  };
  const bool is_marker = GENERATE(false, true);
  const auto errors = std::make_shared<Errors>();
  Rig rig([&](BrokerOptions& options) {
    options.logger = errors;
    options.journal_bytes = 0;
    options.flush_delay = 1h;
  });
  Producer plain = opened_producer(rig, Ack::disk);
  Producer producer = rig.broker->producer({.transactional_id = "id"}).value();
  Transaction transaction = producer.begin().value();
  append_text(producer, "a").value();
  rig.volume->folder("t-0")->inject({.ops = {StorageOp::sync}, .times = 1000});
  if (is_marker)
    CHECK(code_of(transaction.commit()) == Errc::none);
  else
    CHECK(code_of(append_text(plain, "b")) == Errc::storage_error);
  CHECK(errors->would_not > 0);
  CHECK(errors->would_wait == 0);
}

TEST_CASE("own appends: a thread that blocks SIGBUS leaves the log to a worker") {
  Rig rig([](BrokerOptions& options) { options.journal_bytes = 0; });
  Producer producer = opened_producer(rig, Ack::disk);
  static thread_local bool is_caller = false;
  std::atomic<int> own_calls{0};
  rig.volume->folder("t-0")->on_call(
      [&](StorageOp, std::string_view) { own_calls += is_caller ? 1 : 0; });
  const auto append = [&] {
    sigset_t all;
    sigfillset(&all);
    is_caller = true;
    return pthread_sigmask(SIG_BLOCK, &all, nullptr) == 0 && append_text(producer, "a").has_value();
  };
  CHECK(std::async(std::launch::async, append).get());
  rig.volume->folder("t-0")->on_call({});
  CHECK(own_calls == 0);
}

TEST_CASE("own appends: they fail on a full disk, and go on afterwards") {
  Rig rig;
  Producer producer = opened_producer(rig, Ack::os);
  rig.volume->fill_disk();
  Strings stored{"first"};
  const std::string value(20'000, 'x');
  Errc error = Errc::none;
  while (stored.size() < 100 && (error = code_of(append_text(producer, value))) == Errc::none)
    stored.push_back(value);
  CHECK(error == Errc::storage_error);
  rig.volume->clear_faults();
  REQUIRE(comes_true([&] { return append_text(producer, "last").has_value(); }));
  stored.emplace_back("last");
  CHECK(rig.read() == stored);
}

TEST_CASE("own appends: those that race with a reopening and the closing have exact results") {
  Rig rig;
  rig.create();
  std::atomic<std::size_t> acknowledged = 0;
  std::vector<std::future<Errc>> threads(3);
  for (auto& thread : threads) {
    thread = std::async(std::launch::async, [&, own = rig.broker->producer().value()]() mutable {
      for (;; ++acknowledged)
        if (const auto appended = append_text(own, "v"); !appended) return code_of(appended);
    });
  }
  for (const char* size : {"32768", "65536", "49152"}) {
    CHECK(comes_true([&, goal = acknowledged + 20] { return acknowledged > goal; }));
    CHECK(rig.broker->alter_topic("t", {.config = {{"segment.bytes", size}}}));
  }
  CHECK(rig.broker->close());
  for (auto& thread : threads) CHECK(thread.get() == Errc::broker_not_available);
  rig.cut_power();
  CHECK(rig.read().size() == acknowledged);
}

TEST_CASE("idle turn: it runs one task here, and leaves all other work to the workers") {
  Executor executor;
  REQUIRE(executor.start(3));
  const Strand strand(executor);
  std::vector<std::pair<std::string, bool>> ran;  // and whether on this thread
  const auto note = [&, here = std::this_thread::get_id()](const char* name) -> Task {
    return [&, here, name] { ran.emplace_back(name, std::this_thread::get_id() == here); };
  };
  {
    IdleTurn turn;
    strand.post([&] {
      note("own")();
      strand.post(note("queued"));
      turn.hand_over(note("rest"));
      const IdleTurn busy;
      strand.post(note("dropped"));
    });
  }
  executor.stop();
  CHECK(ran == decltype(ran){{"own", true}, {"rest", false}, {"queued", false}});
}

}  // namespace
}  // namespace varve::stream
