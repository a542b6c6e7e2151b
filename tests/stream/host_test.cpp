// A broker in an application that has threads and forks.
#include <atomic>
#include <thread>

#include "stream/rig.hpp"
#include "support/child.hpp"

namespace varve::stream {
namespace {

// Runs `work(number)` on four threads, and returns whether all calls returned true.
bool on_threads(const auto& work) {
  std::atomic<int> succeeded = 0;
  std::vector<std::thread> threads;
  threads.reserve(4);
  for (int number = 0; number < 4; ++number)
    threads.emplace_back([&, number] { succeeded += work(number) ? 1 : 0; });
  for (std::thread& thread : threads) thread.join();
  return succeeded == 4;
}

TEST_CASE("host: threads share a producer, and each keeps its order") {
  const bool transactional = GENERATE(false, true);
  Rig rig;
  rig.create();
  Producer producer =
      rig.broker->producer({.transactional_id = transactional ? "id" : "", .batch_bytes = 300})
          .value();
  std::optional<Transaction> transaction;
  if (transactional) transaction.emplace(producer.begin().value());

  constexpr int count = 300;
  CHECK(on_threads([&](int number) {
    for (int i = 0; i < count; ++i) {
      const std::string value = std::to_string(number) + std::to_string(i);
      const Record record{.value = bytes(value)};
      if (i % 7 == 0 ? !producer.append("t", record) : !producer.send("t", record)) return false;
    }
    return producer.flush().has_value();
  }));
  if (transaction) transaction->commit().value();

  std::map<char, int> next;
  for (const std::string& value : rig.read())
    REQUIRE(std::stoi(value.substr(1)) == next[value[0]]++);
  CHECK(next == std::map<char, int>{{'0', count}, {'1', count}, {'2', count}, {'3', count}});
}

TEST_CASE("host: another thread's flush does not hide the error of a record") {
  Rig rig;
  rig.create();
  Producer producer = rig.broker->producer().value();
  producer.send("t", {.value = bytes(std::string(100'000, 'x'))}).value();
  bool other_was_told = false;
  std::thread([&] { other_was_told = !producer.flush(); }).join();
  CHECK(other_was_told);
  CHECK(code_of(producer.flush()) == Errc::message_too_large);
  CHECK(code_of(producer.flush()) == Errc::none);
}

TEST_CASE("host: a forked child gets errors from the broker, and destroys it without effect") {
  Rig rig;
  rig.create();
  std::optional<Producer> producer(rig.broker->producer({.transactional_id = "id"}).value());
  std::optional<Transaction> transaction(producer->begin().value());
  std::optional<Consumer> consumer(rig.broker->consumer({"t"}, {.group = "g"}).value());
  producer->append("t", {.value = bytes("parent")}).value();

  test::Child child([&](const test::PipeEnd&, const test::PipeEnd&) {
    ::alarm(60);
    const Errc codes[] = {code_of(producer->append("t", {})),
                          code_of(producer->send("t", {})),
                          code_of(producer->flush()),
                          code_of(consumer->next(0ms)),
                          code_of(consumer->commit()),
                          code_of(rig.broker->create_topic("u")),
                          code_of(rig.broker->topics()),
                          code_of(rig.broker->close()),
                          code_of(consumer->seek({"t"})),
                          code_of(consumer->try_next()),
                          code_of(consumer->commit_async({})),
                          code_of(consumer->watch({})),
                          code_of(producer->append_async("t", {}, {}))};
    consumer.reset();
    transaction.reset();
    producer.reset();
    rig.broker.reset();
    return std::ranges::count(codes, Errc::broker_not_available) == std::ssize(codes) ? 0 : 1;
  });
  CHECK(child.wait() == 0);
  transaction->commit().value();
  CHECK(rig.read() == Strings{"parent"});
}

}  // namespace
}  // namespace varve::stream
