// Three routing services over one single-node broker, with leaders and faults that a test controls.
// Only the coordinator is really replicated.
#pragma once

#include <array>

#include "cluster/routing/calls.hpp"
#include "cluster/routing/routing_service.hpp"
#include "replicas.hpp"
#include "stream/node/forwarding_service.hpp"

namespace varve::stream {

class Network {
 public:
  enum class Fate : std::uint8_t { delivered, refused, reply_lost, ignored };
  using Filter = std::function<Fate(std::int32_t node, const cluster::routing::Call&)>;
  struct Marker {
    TopicPartition partition;
    bool commit = false;
    std::int32_t epoch = 0;
  };

  explicit Network(Millis retry_time = patience, std::uint32_t level = protocol_level_latest) {
    for (std::int32_t id = 0; id < 3; ++id) {
      const auto& node = nodes_.emplace_back(std::make_shared<Node>(*this, id, retry_time));
      node->host.context.protocol_level = level;
      founders_.push_back(node->host.node->address());
      services_.push_back(cluster::make_routing_service(node, node->peers));
    }
    for (const auto& node : nodes_) node->coordinator.open_replica().value();
    store.create("t", 3);
  }
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;
  ~Network() {
    for (const auto& node : nodes_) node->peers.close();
    for (const auto& node : nodes_) (void)node->coordinator.close_replica();
    (void)store.broker->close();
    for (const auto& node : nodes_) node->host.context.executor.stop();
  }

  Service& at(std::size_t node) { return *services_.at(node); }
  Context& context(std::int32_t node) { return nodes_.at(index(node))->host.context; }
  Coordinator& coordinator(std::int32_t node) { return nodes_.at(index(node))->coordinator; }

  template <class T, class Member, class... Args>
  std::future<T> start(Member member, Args... args) {
    auto promise = std::make_shared<std::promise<T>>();
    (at(0).*member)(args..., [promise](T value) { promise->set_value(std::move(value)); });
    return promise->get_future();
  }
  // At node 0.
  template <class T, class Member, class... Args>
  T call(Member member, Args... args) {
    return start<T>(member, args...).get();
  }

  // Closes the coordinator's replica, and returns its node.
  std::int32_t stop_coordinator() {
    std::int32_t node = -1;
    REQUIRE(comes_true([&] { return (node = coordinator_node()) >= 0; }));
    coordinator(node).close_replica().value();
    return node;
  }

  void filter(Filter next) {
    const std::lock_guard lock(mutex_);
    filter_ = std::move(next);
  }
  std::vector<Marker> markers() {
    const std::lock_guard lock(mutex_);
    return markers_;
  }

  Rig store;
  std::array<std::atomic<std::int32_t>, 3> leaders{0, 1, 2};  // by partition
  std::atomic<int> new_requests{0};                           // that protocol level 1 does not have
  std::atomic<bool> stores_markers{true};
  std::atomic<bool> knows_topics{true};  // the coordinators do
  std::atomic<std::uint64_t> metadata_position{1};
  std::atomic<std::uint32_t> recoveries{0};

 private:
  class Node;

  static std::size_t index(std::int32_t number) { return static_cast<std::size_t>(number); }
  std::int32_t coordinator_node();
  void deliver(std::int32_t to, Buffer request, const std::function<void(Result<Buffer>)>& done);

  // The direct service of a node.
  class Node final : public ForwardingService {
   public:
    Node(Network& network, std::int32_t id, Millis retry_time)
        : ForwardingService(network.store.broker->service()),
          network_(network),
          id_(id),
          coordinator(host.context, coordinator_ports()),
          peers(host.context, *this, coordinator,
                {[&network](const std::string& to, const Buffer& request, Millis,
                            const auto& done) { network.deliver(std::stoi(to), request, done); },
                 [this](const MarkerRequest& marker, const auto& done) {
                   done(store_marker({marker.to, marker.commit, marker.coordinator_epoch}));
                 },
                 [this](const TopicPartition& of, std::int64_t) {
                   return cluster::Peers::Lead{
                       {leads(of) ? Errc::none : Errc::not_leader_or_follower}};
                 },
                 retry_time}) {}

    ClusterViewPtr cluster() const override {
      auto view = std::make_shared<ClusterView>();
      view->ready = true;
      view->self = id_;
      view->coordinator = network_.coordinator_node();
      for (std::int32_t id = 0; id < 3; ++id) view->nodes.push_back({id, std::to_string(id)});
      return view;
    }
    using ForwardingService::topic;
    TopicPtr topic(std::string_view name) const override {
      const TopicPtr stored = ForwardingService::topic(name);
      if (!stored) return nullptr;
      auto placed = std::make_shared<TopicMetadata>(*stored);
      for (std::size_t i = 0; i < placed->partitions.size(); ++i)
        placed->partitions[i].leader = network_.leaders.at(i);
      return placed;
    }

    void produce(ProduceRequest request, Done<ProduceResult> done) override {
      if (!leads(request.to)) return done({{Errc::not_leader_or_follower}});
      direct().produce(std::move(request), std::move(done));
    }
    Cancel fetch(FetchRequest request, Done<FetchResult> done) override {
      return direct().fetch(std::move(request), std::move(done));
    }
    void list_offset(ListOffsetRequest request, Done<OffsetResult> done) override {
      direct().list_offset(std::move(request), std::move(done));
    }
    void describe_partitions(std::vector<TopicPartition> partitions, bool with_producers,
                             Done<std::vector<PartitionDescription>> done) override {
      direct().describe_partitions(std::move(partitions), with_producers, std::move(done));
    }

    // The tests do not use the first two, and Peers sends the others to the Coordinator.
    void end_of_epoch(TopicPartition, std::int32_t, std::int32_t, Done<OffsetResult>) override {}
    void delete_records(TopicPartition, std::int64_t, Done<OffsetResult>) override {}
    void join_group(JoinRequest, Done<JoinResult>) override {}
    void sync_group(SyncRequest, Done<SyncResult>) override {}
    void leave_group(std::string, std::vector<LeavingMember>, Done<ItemErrors>) override {}
    void delete_group(std::string, Done<Errc>) override {}
    void commit_offsets(CommitRequest, Done<ItemErrors>) override {}
    void fetch_offsets(FetchOffsetsRequest, Done<FetchOffsetsResult>) override {}
    void delete_offsets(std::string, std::vector<TopicPartition>, Done<ItemErrors>) override {}
    void group_lag(std::string, Done<std::vector<PartitionLag>>) override {}
    void init_producer(InitProducerRequest, Done<InitProducerResult>) override {}
    void add_partitions_to_transaction(TransactionRef, std::vector<TopicPartition>,
                                       Done<ItemErrors>) override {}
    void add_offsets_to_transaction(TransactionRef, std::string, Done<Errc>) override {}
    void end_transaction(TransactionRef, bool, Done<Errc>) override {}

   private:
    bool leads(const TopicPartition& of) const {
      return network_.leaders.at(index(of.partition)) == id_;
    }
    Status store_marker(const Marker& marker) {
      if (!leads(marker.partition)) return {Errc::not_leader_or_follower};
      if (!network_.stores_markers) return {Errc::storage_error};
      const std::lock_guard lock(network_.mutex_);
      network_.markers_.push_back(marker);
      return {};
    }
    Coordinator::Ports coordinator_ports() {
      return {.replicate = host.replicate(network_.founders_),
              .topic_id =
                  [this](const TopicPartition& of) {
                    const TopicPtr found = network_.knows_topics ? topic(of.topic) : nullptr;
                    return found ? std::optional(found->id) : std::nullopt;
                  },
              .metadata_position = [this] { return network_.metadata_position.load(); },
              .write_marker =
                  [this](const auto& marker, auto check_office, auto done) {
                    peers.write_marker(marker, std::move(check_office), std::move(done));
                  },
              .recoveries = [this] { return network_.recoveries.load(); }};
    }

    Network& network_;
    const std::int32_t id_;

   public:
    TableHost host;
    Coordinator coordinator;
    cluster::Peers peers;
  };

  std::vector<std::string> founders_;
  std::mutex mutex_;
  Filter filter_;
  std::vector<Marker> markers_;
  std::vector<std::shared_ptr<Node>> nodes_;
  std::vector<std::shared_ptr<Service>> services_;
};

inline std::int32_t Network::coordinator_node() {
  for (std::int32_t id = 0; id < 3; ++id)
    if (coordinator(id).refusal() != Errc::not_coordinator) return id;
  return -1;
}

inline void Network::deliver(std::int32_t to, Buffer request,
                             const std::function<void(Result<Buffer>)>& done) {
  if (request.at(1) != std::byte{1} || request.at(2) > std::byte{25}) ++new_requests;
  std::unique_lock lock(mutex_);
  const Fate fate =
      filter_ ? filter_(to, cluster::routing::decode_call(request).value()) : Fate::delivered;
  lock.unlock();
  if (fate == Fate::ignored) return;
  if (fate == Fate::refused) return done(Error(varve::Errc::timed_out, "no connection"));
  nodes_.at(index(to))->peers.receive(std::move(request), [fate, done](Buffer reply) {
    if (fate == Fate::delivered) return done(std::move(reply));
    done(Error(varve::Errc::indeterminate, "the connection was lost"));
  });
}

}  // namespace varve::stream
