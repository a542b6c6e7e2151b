// A broker that is not part of a cluster.
#pragma once

#include <functional>
#include <memory>

#include "stream/api/service.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// Called once the topics are known, before any partition is opened. It may block.
using PrepareTopics = std::function<Result<void>(Catalog&)>;

// The Service owns its node. Errors: those of Broker::open().
VARVE_EXPORT Result<std::shared_ptr<Service>> open_local_node(std::shared_ptr<Volume> volume,
                                                              BrokerOptions options,
                                                              const PrepareTopics& prepare = {});

class LocalPartition;

// What a single node offers to the producers in its process. Any thread; only the last member blocks.
class EmbeddedAccess {
 public:
  // Null if there is none.
  virtual std::shared_ptr<LocalPartition> local_partition(const TopicPartition& id) const = 0;
  // See TransactionCoordinator::begin_embedded().
  virtual ProducerId begin_transaction(const TransactionRef& caller) = 0;
  // See TransactionCoordinator::commit_embedded(). Only for a thread of the application.
  virtual Errc commit_transaction(const TransactionRef& caller) = 0;

 protected:
  virtual ~EmbeddedAccess() = default;
};

// Null unless `service` is from open_local_node(). The result lives as long as `service`.
EmbeddedAccess* embedded_access(Service& service);

}  // namespace varve::inline v0::stream
