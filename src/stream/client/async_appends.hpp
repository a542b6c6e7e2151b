// AsyncAppends: the calls of Producer::append_async. They share no lock with calls that wait.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "stream/api/service.hpp"
#include "stream/client/shared_partitioner.hpp"
#include "varve/batch.hpp"
#include "varve/stream/producer.hpp"

namespace varve::inline v0::stream {

// Thread-safe. The arguments of the constructor outlive it.
class AsyncAppends {
 public:
  // Called before a record goes to a partition of a topic, to send earlier records first.
  using SendEarlier = std::function<void(const std::string&, std::int32_t)>;

  AsyncAppends(Service& service, const ProducerOptions& options, SharedPartitioner& partitioner,
               SendEarlier send_earlier)
      : service_(service),
        options_(options),
        partitioner_(partitioner),
        send_earlier_(std::move(send_earlier)) {}
  AsyncAppends(const AsyncAppends&) = delete;
  AsyncAppends& operator=(const AsyncAppends&) = delete;
  ~AsyncAppends() { close(); }

  // Refuses further calls, and waits until all handlers have returned.
  void close();

  Result<void> append(std::string_view topic, const Record& record, AppendHandler done);

  // Returns EDEADLK on a thread that a reply of the broker may need.
  static Result<void> check_may_wait();
  // Waits until the broker has the records of all earlier calls, which it stores in that order.
  Result<void> await_sent();
  // Waits until the handlers of all earlier calls have returned.
  void await_handlers();

 private:
  using Numbers = std::set<std::uint64_t>;
  class Call;
  struct Held {
    Batch record;
    std::shared_ptr<Call> call;
  };

  Result<void> start(std::string_view topic, const Record& record,
                     const std::shared_ptr<Call>& call);
  Result<void> produce(const TopicMetadata& topic, const Record& record,
                       const std::shared_ptr<Call>& call);
  void release_held(const std::string& topic, const TopicResult& resolved);
  void note_sent(std::uint64_t number) noexcept;
  void await_earlier(const Numbers& calls);

  Service& service_;
  const ProducerOptions& options_;
  SharedPartitioner& partitioner_;
  const SendEarlier send_earlier_;

  std::mutex mutex_;
  std::condition_variable ended_;
  std::uint64_t bytes_ = 0;
  std::uint64_t last_number_ = 0;
  Numbers calls_;
  Numbers unsent_;  // the calls that are held
  std::atomic<bool> has_unsent_{false};
  bool closing_ = false;
  std::map<std::string, std::deque<Held>, std::less<>> held_;  // while their topic is resolved
};

}  // namespace varve::inline v0::stream
