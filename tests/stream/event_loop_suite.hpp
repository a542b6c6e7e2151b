// What an event loop does with producers and consumers, on one node or in a cluster.
#pragma once

#include <algorithm>
#include <atomic>
#include <future>
#include <memory>

#include "stream/rig.hpp"

namespace varve::stream {

// Returns a handler that makes `future` ready.
template <class T>
auto handler_of(std::future<Result<T>>& future) {
  auto promise = std::make_shared<std::promise<Result<T>>>();
  future = promise->get_future();
  return [promise](const Result<T>& result) { promise->set_value(result); };
}

template <class T>
T get_in_time(std::future<T>& future) {
  REQUIRE(future.wait_for(patience) == std::future_status::ready);
  return future.get();
}

inline void await_work(Consumer& consumer) {
  std::future<Result<void>> ready;
  const Watch watch = consumer.watch(handler_of(ready)).value();
  get_in_time(ready).value();
}

// Reads that many values with try_next() and watch() alone.
inline Strings follow(Consumer& consumer, std::size_t count) {
  Strings values;
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (values.size() < count && std::chrono::steady_clock::now() < deadline) {
    if (const auto message = consumer.try_next().value())
      values.emplace_back(text(*message->record.value));
    else
      await_work(consumer);
  }
  return values;
}

// The topic "t" has one partition and no records.
inline void check_event_loop_clients(Broker& broker) {
  Producer producer = broker.producer().value();
  std::optional<Consumer> member(broker.consumer({"t"}, {.group = "g"}).value());
  Consumer alone = broker.consumer({"t"}).value();
  CHECK_FALSE(alone.try_next().value());

  Strings sent;
  std::vector<std::future<Result<Location>>> stored(100);
  for (auto& one : stored) {
    sent.push_back(std::to_string(sent.size()));
    producer.append_async("t", {.value = bytes(sent.back())}, handler_of(one)).value();
  }
  CHECK(follow(alone, sent.size()) == sent);
  for (std::uint64_t i = 0; i < stored.size(); ++i)
    CHECK(get_in_time(stored[i]).value() == Location{"t", 0, {i}});

  // A fetch is waiting at the end when the position changes.
  CHECK_FALSE(alone.try_next().value());
  alone.seek({"t", 0, {99}}).value();
  CHECK(follow(alone, 1) == Strings{"99"});

  CHECK(follow(*member, 40) == Strings(sent.begin(), sent.begin() + 40));
  std::future<Result<void>> committed;
  member->commit_async(handler_of(committed)).value();
  get_in_time(committed).value();
  member.emplace(broker.consumer({"t"}, {.group = "g"}).value());
  CHECK(follow(*member, 60) == Strings(sent.begin() + 40, sent.end()));

  // The blocking calls continue where the others have stopped.
  CHECK_FALSE(member->try_next().value());
  producer.append("t", {.value = bytes("last")}).value();
  CHECK(member->next(patience).value().value().record.offset == Offset{100});
}

// The topic has one partition and no records, or is created at its first use.
inline void check_producer_order(Broker& broker, const std::string& topic) {
  std::atomic<int> pending = 0;
  Producer producer = broker.producer().value();
  Strings sent;
  for (const char call : std::string_view("ccscascsscbccsacc")) {
    const Record record{.value = bytes(sent.emplace_back(std::to_string(sent.size())))};
    if (call == 's') producer.send(topic, record).value();
    if (call == 'a') producer.append(topic, record).value();
    if (call == 'b') producer.append_batch(topic, {&record, 1}).value();
    if (call != 'c') continue;
    ++pending;
    producer.append_async(topic, record, [&](const auto&) { --pending; }).value();
  }
  producer.flush().value();
  CHECK(pending == 0);
  Consumer consumer = broker.consumer({topic}).value();
  CHECK(follow(consumer, sent.size()) == sent);
}

// The topic has one partition and no records.
inline void check_handler_owns_clients(Broker& broker, const std::string& topic) {
  struct Session {
    Producer producer;
    Consumer member;
    ShareConsumer worker;
    Transaction transaction;
  };
  Producer transactional = broker.producer({.transactional_id = "owned"}).value();
  auto session = std::make_shared<Session>(Session{
      broker.producer().value(), broker.consumer({topic}, {.group = "members"}).value(),
      broker.share_consumer({topic}, {.group = "workers"}).value(), transactional.begin().value()});
  transactional.send(topic, {.value = bytes("aborted")}).value();
  session->producer.append(topic, {.value = bytes("a")}).value();
  CHECK(follow(session->member, 1) == Strings{"a"});

  std::future<Result<void>> flushed;
  Producer& producer = session->producer;
  auto end = [&topic, last = std::move(session),
              report = handler_of(flushed)](const auto&) mutable {
    (void)last->producer.send(topic, {.value = bytes("c")});
    const Result<void> refused = last->producer.flush();
    last.reset();
    report(refused);
  };
  producer.append_async(topic, {.value = bytes("b")}, std::move(end)).value();
  const Result<void> refused = get_in_time(flushed);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == std::errc::resource_deadlock_would_occur);
  transactional.begin().value().commit().value();
  Consumer consumer = broker.consumer({topic}).value();
  CHECK(follow(consumer, 3) == Strings{"a", "b", "c"});
}

}  // namespace varve::stream
