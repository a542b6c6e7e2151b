// AsyncAppends: the calls of Producer::append_async. They share no lock with calls that wait.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "stream/api/service.hpp"
#include "stream/client/shared_partitioner.hpp"
#include "varve/batch.hpp"
#include "varve/stream/producer.hpp"

namespace varve::inline v0::stream {

// Thread-safe. The arguments of the constructor outlive it.
class AsyncAppends {
 public:
  AsyncAppends(Service& service, const ProducerOptions& options, SharedPartitioner& partitioner)
      : service_(service), options_(options), partitioner_(partitioner) {}
  AsyncAppends(const AsyncAppends&) = delete;
  AsyncAppends& operator=(const AsyncAppends&) = delete;
  ~AsyncAppends() { close(); }

  // Refuses further calls, and waits until all handlers have returned.
  void close();

  Result<void> append(std::string_view topic, const Record& record, AppendHandler done);

 private:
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

  Service& service_;
  const ProducerOptions& options_;
  SharedPartitioner& partitioner_;

  std::mutex mutex_;
  std::condition_variable ended_;
  std::uint64_t bytes_ = 0;
  std::size_t calls_ = 0;
  bool closing_ = false;
  std::map<std::string, std::deque<Held>, std::less<>> held_;  // while their topic is resolved
};

}  // namespace varve::inline v0::stream
