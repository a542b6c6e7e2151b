// Sustained writes on one connection to the partitions that one broker leads.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <future>
#include <mutex>
#include <vector>

#include "support/raw_client.hpp"

namespace bench {

class LeaderLoad {
 public:
  // Prepares requests with `batch` for `width` partitions each. `ends` are their end offsets.
  // They are `shared` if other connections also write to them.
  LeaderLoad(std::uint16_t port, const std::string& topic, const Offsets& ends,
             const RecordBatch& batch, std::size_t width, bool shared)
      : client_(port, topic), records_(batch.count()), shared_(shared), ends_(ends) {
    const std::string encoded = batch.encode();
    for (auto next = ends.begin(); next != ends.end();) {
      Partitions some;
      for (; next != ends.end() && some.size() < width; ++next) some.push_back(next->first);
      requests_.push_back(produce_request(topic, some, encoded));
    }
  }

  // Appends `batches` batches to each partition, and returns the latency of each request in ns.
  // If `seconds` is not 0, the requests are spread over that time. A latency then counts from when
  // its request was due, so that a stall also counts for the requests that it delays.
  std::vector<double> produce(std::size_t batches, double seconds) {
    const std::size_t count = batches * requests_.size();
    const std::chrono::duration<double> interval(seconds / static_cast<double>(count));
    std::vector<Time> sent(count);
    std::vector<Time> acknowledged(count);
    auto sending = std::async(std::launch::async, [&, begin = Clock::now()] {
      for (std::size_t i = 0; i < count && wait_for_turn(i); ++i) {
        sent[i] =
            seconds > 0 ? Time(begin + interval * static_cast<double>(i)) : Time(Clock::now());
        std::this_thread::sleep_until(sent[i]);
        client_.send(requests_[i % requests_.size()]);
      }
    });
    try {
      for (std::size_t i = 0; i < count; ++i) {
        client_.acknowledge(records_, ends_, shared_);
        acknowledged[i] = Clock::now();
        set_completed(i + 1);
      }
    } catch (...) {
      set_completed(std::nullopt);
      throw;
    }
    sending.get();
    set_completed(0);
    std::vector<double> latencies(count);
    for (std::size_t i = 0; i < count; ++i) latencies[i] = (acknowledged[i] - sent[i]).count();
    return latencies;
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Time = std::chrono::time_point<Clock, std::chrono::duration<double, std::nano>>;

  static constexpr std::size_t in_flight_max = 5;  // the default of Kafka's producer

  bool wait_for_turn(std::size_t request) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return !completed_ || request < *completed_ + in_flight_max; });
    return completed_.has_value();
  }

  void set_completed(std::optional<std::size_t> requests) {
    const std::lock_guard lock(mutex_);
    completed_ = requests;
    changed_.notify_one();
  }

  RawClient client_;
  std::int64_t records_;
  bool shared_;
  Offsets ends_;
  std::vector<std::string> requests_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<std::size_t> completed_ = 0;  // nullopt after a failure
};

}  // namespace bench
