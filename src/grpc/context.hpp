// Context: what all calls of a server share. Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <initializer_list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/caller.hpp"
#include "gateway/topic_rules.hpp"
#include "net/rate_limit.hpp"
#include "net/shared_descriptors.hpp"
#include "stream/api/service.hpp"
#include "varve/grpc/server.hpp"

namespace varve::inline v0::grpc {

class Call;
using CallPtr = std::shared_ptr<Call>;
using net::Refusal;
using net::SteadyClock;

class Context {
 public:
  Context(std::shared_ptr<stream::Service> broker, ServerOptions settings);

  // Keeps the call alive until remove(). Returns false if there are now too many.
  bool add(const CallPtr& call);
  void remove(const Call& call);
  std::vector<CallPtr> calls() const;

  // A surplus connection is beyond a limit, and only reaches the health service. `peer` is HOST:PORT.
  void set_surplus(const std::string& peer, std::optional<Refusal> why);
  // Reports the refusal of such a connection and returns its reason. Null for any other.
  const char* refuse_if_surplus(const std::string& peer);

  // The names in a verified certificate in PEM format. Parsing is slow, so they are cached.
  std::optional<CertificateIdentity> identify(const std::string& certificate);

  // Logs an event that clients can cause at will, so at most a few a second.
  void report(LogLevel level, std::string_view name, std::initializer_list<LogField> fields);

  bool short_of_memory() const { return unsent_bytes >= options.limits.response_memory_bytes; }

  const std::shared_ptr<stream::Service> service;
  const ServerOptions options;
  gateway::HostRates request_rates{options.limits.requests_per_second_max};
  gateway::TopicRules topic_rules;
  std::string advertised;  // set before the first call
  std::atomic<bool> stopping{false};
  std::atomic<std::size_t> unsent_bytes{0};
  std::atomic<std::uint32_t> turn{0};  // chooses the partition for records without a key

 private:
  mutable std::mutex mutex_;
  std::map<const Call*, CallPtr> calls_;
  std::map<std::string, CertificateIdentity> identities_;
  std::map<std::string, Refusal> surplus_;
  net::RateLimit reports_{20};
};

}  // namespace varve::inline v0::grpc
