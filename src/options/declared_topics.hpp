// The topics that `varve serve` creates before it is ready. Each library defines its functions.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "varve/result.hpp"

namespace varve::inline v0::stream {

class Broker;
struct BrokerOptions;

struct DeclaredTopic {
  std::int32_t partitions = -1;  // -1: the broker's default, or any number if the topic exists
  std::int32_t replicas = -1;
  std::map<std::string, std::string> settings{};
};
using DeclaredTopics = std::map<std::string, DeclaredTopic>;

// The message of an error begins with the topic.
VARVE_EXPORT Result<void> check_declared_topics(const DeclaredTopics& topics,
                                                const BrokerOptions& options, bool in_cluster);

// As Broker::open(). Existing topics get their declared settings before their retention first runs.
VARVE_EXPORT Result<Broker> open_with_declared_settings(const std::filesystem::path& directory,
                                                        const BrokerOptions& options,
                                                        const DeclaredTopics& topics);

// Call it before any client uses the broker. From then on, these topics get their declaration
// whenever they are created through this node. Until create_declared_topics() succeeds, the node
// fails its readiness probes, and clients must retry what would create a topic on first use.
VARVE_EXPORT void expect_declared_topics(Broker& broker, const DeclaredTopics& topics);

// Adds the missing topics and partitions, applies the settings that put no record at risk, and logs
// other differences. It blocks. In a cluster, call it again after an error that is_retriable().
VARVE_EXPORT Result<void> create_declared_topics(Broker& broker, const DeclaredTopics& topics);

// While the result lives, a topic that differs from its declaration is a finding. Both arguments
// must outlive it.
VARVE_EXPORT std::shared_ptr<void> watch_declared_topics(Broker& broker,
                                                         const DeclaredTopics& topics);

}  // namespace varve::inline v0::stream

namespace varve::inline v0::cluster {

struct Options;

// As open_broker(). Until create_declared_topics() succeeds, this node's replicas already follow the
// declared settings that keep more records.
VARVE_EXPORT Result<stream::Broker> open_with_declared_settings(
    const std::filesystem::path& directory, stream::BrokerOptions broker, Options options,
    const stream::DeclaredTopics& topics);

}  // namespace varve::inline v0::cluster
