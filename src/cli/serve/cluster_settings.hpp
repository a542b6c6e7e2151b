// Whether `serve` runs a single node or a member of a cluster, and how it opens its broker.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>

#include "options/declared_topics.hpp"
#include "settings.hpp"
#include "varve/cluster/options.hpp"
#include "varve/stream/broker.hpp"

namespace varve::cli::serve {

class ClusterSettings {
 public:
  void declare(Settings& settings);

  // Call once the settings are final. `insecure` is the setting that applies to all listeners.
  Result<void> resolve(const Settings& settings, bool insecure);

  bool is_on() const noexcept { return !options_.listen.empty(); }

  // A member of a cluster is not ready when this returns.
  Result<stream::Broker> open(const std::filesystem::path& directory,
                              const stream::BrokerOptions& broker,
                              const stream::DeclaredTopics& topics = {}) const;

 private:
  cluster::Options options_;
  Tls tls_;
};

// What the node is waiting for; nullopt once it is ready. Fails if the cluster has refused it.
Result<std::optional<std::string>> waiting_for(const stream::Broker& broker);

// Passes the leaderships of a node to others.
void hand_over_leadership(const stream::Broker& broker);

}  // namespace varve::cli::serve
