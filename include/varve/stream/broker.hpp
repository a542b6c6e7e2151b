// Broker: topics, consumer groups and transactions in a directory.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/stream/consumer.hpp"
#include "varve/stream/error.hpp"
#include "varve/stream/options.hpp"
#include "varve/stream/producer.hpp"
#include "varve/stream/share_consumer.hpp"
#include "varve/stream/types.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

class Service;  // the private interface of the gateways

// A broker inside the application's process. It has no sockets; servers such as kafka::Server are
// started on it. All members may be called from any thread. Changes are on disk when they return.
// Except for open() and close(), errors have a stream::Errc.
//
// After fork() the broker belongs to the parent. In the child, its calls and those of its producers
// and consumers fail with Errc::broker_not_available, and destroying them does nothing.
class VARVE_EXPORT Broker {
 public:
  // Opens the broker in `directory`, which is created if it is missing. Partitions are recovered in
  // the background; a damaged one fails its own requests only.
  //
  // Errors: varve::Errc::locked (another broker has it open), varve::Errc::corrupt (the broker's
  // metadata is damaged), varve::Errc::invalid_argument, varve::Errc::unsupported_format, or the
  // system's.
  static Result<Broker> open(const std::filesystem::path& directory, BrokerOptions options = {});
  static Result<Broker> open(std::shared_ptr<Volume> volume, BrokerOptions options = {});

  Broker(Broker&&) noexcept;
  Broker& operator=(Broker&&) noexcept;
  ~Broker();  // closes; call close() to see errors

  // Ends waiting requests, makes all records durable and releases the directory. Later calls fail
  // with Errc::broker_not_available.
  Result<void> close();

  // A name has 1 to 249 ASCII letters, digits, '.', '_' and '-'. Errors: Errc::invalid_topic,
  // Errc::topic_already_exists, Errc::invalid_partitions, Errc::invalid_config,
  // Errc::invalid_replication_factor.
  Result<void> create_topic(std::string_view name, const TopicOptions& options = {});

  // The same, but it succeeds if the topic exists, and then leaves its settings as they are.
  Result<void> create_topic_if_missing(std::string_view name, const TopicOptions& options = {});

  // Changes the settings that `options` names, and adds partitions if the topic has fewer than
  // `options.partitions`. A field that has its default names nothing; put such a value in
  // `options.config`. Compaction keeps a retention that the topic itself has. Errors:
  // Errc::unknown_topic_or_partition, Errc::invalid_config (also a retention that would have no
  // effect), Errc::invalid_replication_factor (`options.replicas` differs from the topic's).
  Result<void> alter_topic(std::string_view name, const TopicOptions& options);

  // Deletes a topic with its records and committed offsets.
  Result<void> remove_topic(std::string_view name);

  // All topics and all groups, ordered by name.
  Result<std::vector<TopicInfo>> topics() const;
  Result<std::vector<GroupInfo>> groups() const;

  // Deletes a group's offsets, and ends a queue's hold on retention. Errors: Errc::non_empty_group,
  // Errc::group_id_not_found, Errc::group_subscribed_to_topic (`__resend.QUEUE` while the queue
  // exists).
  Result<void> remove_group(std::string_view name);

  // Sets `config` for a group, which need not exist yet, and returns the settings named in `resets`
  // to their defaults. The others stay as they are. Settings outlive remove_group(). Errors:
  // Errc::invalid_config, Errc::invalid_request (a bad name), Errc::policy_violation (a limit).
  Result<void> configure_group(std::string_view name, const GroupConfig& config,
                               const std::vector<std::string>& resets = {});

  // The open transactions, ordered by id.
  Result<std::vector<TransactionInfo>> transactions() const;

  // Aborts the id's open transaction in all its partitions and groups, and fences its producer.
  // Errors: Errc::transactional_id_not_found, Errc::invalid_txn_state (none is open, or its commit is
  // decided).
  Result<void> abort_transaction(std::string_view transactional_id);

  Result<Producer> producer(ProducerOptions options = {});

  // Errors: Errc::invalid_topic; Errc::unknown_topic_or_partition if a topic is missing and
  // BrokerOptions::auto_create_topics is off.
  Result<Consumer> consumer(std::vector<std::string> topics, ConsumerOptions options = {});

  // Joins a share group. A missing one is created as a queue, with its dead-letter topic. Errors:
  // those of consumer() and create_topic(); Errc::invalid_group_id;
  // Errc::group_id_not_found if a consumer group has the name; Errc::group_max_size_reached and
  // Errc::policy_violation name a limit; Errc::unsupported_version while a cluster is upgraded.
  Result<ShareConsumer> share_consumer(std::vector<std::string> topics,
                                       ShareConsumerOptions options);

  // All zero without BrokerOptions::tier.
  TierMetrics tier_metrics() const;

  // What claim_store() needs to let this broker write to its store. Empty unless the broker has found
  // that it does not own the store, which takes a moment after the start. Does not block.
  std::string store_claim_id() const;

  // For varve's other modules. Service is not part of the public interface.
  explicit Broker(std::shared_ptr<Service> service) noexcept;
  const std::shared_ptr<Service>& service() const& noexcept { return service_; }
  const std::shared_ptr<Service> service() const&& noexcept { return service_; }

 private:
  std::shared_ptr<Service> service_;
};

}  // namespace varve::inline v0::stream
