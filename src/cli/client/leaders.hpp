// Leaders: sends requests to the leaders of partitions, over connections that it opens when needed.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "wire_client.hpp"

namespace varve::cli {

class Leaders {
 public:
  explicit Leaders(Connection connection) : connection_(std::move(connection)) {}

  template <class Request>
  Result<typename Request::Response> call(const TopicPartition& id, Request request, int version) {
    const Result<WireClient*> leader = client_for(id);
    if (!leader.has_value()) return leader.error();
    auto response = (*leader)->call(std::move(request), version);
    if (!response) forget();
    return response;
  }

  // Sends a request with `wanted` as its only partition, and returns the response's part for that.
  // Records in it are valid until the next call.
  template <class Request>
  auto ask(const TopicPartition& id, Request request, typename Request::Partition wanted,
           int version) {
    wanted.index = id.partition;
    request.topics.push_back({.name = id.topic, .partitions = {std::move(wanted)}});
    auto response = call(id, std::move(request), version);
    using Answer = Result<std::remove_reference_t<decltype(response->topics[0].partitions[0])>>;
    if (!response) return Answer(response.error());
    if (response->topics.empty() || response->topics[0].partitions.empty())
      return Answer(invalid_response());
    return Answer(std::move(response->topics[0].partitions[0]));
  }

  // The next call looks up the leader again.
  void forget();

 private:
  Result<WireClient*> client_for(const TopicPartition& id);

  const Connection connection_;
  std::map<TopicPartition, BrokerAddress> addresses_;
  std::map<std::string, std::unique_ptr<WireClient>> clients_;  // by address
};

}  // namespace varve::cli
