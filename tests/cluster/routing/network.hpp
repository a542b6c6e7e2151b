// Three routing services over one single-node broker, with leaders and faults that a test controls.
// Only the coordinator is really replicated.
#pragma once

#include <array>

#include "cluster/routing/calls.hpp"
#include "cluster/routing/routing_service.hpp"
#include "replicas.hpp"

namespace varve::stream {

// Its own calls go to node 0.
class Network final : public ServiceCalls {
 public:
  enum class Fate : std::uint8_t { delivered, refused, reply_lost, ignored, twice };
  using Filter = std::function<Fate(std::int32_t node, const cluster::routing::Call&)>;
  struct Marker {
    TopicPartition partition;
    bool commit = false;
    std::int32_t epoch = 0;
  };

  explicit Network(Millis retry_time = patience) {
    for (std::int32_t id = 0; id < 3; ++id) {
      const auto& node = nodes_.emplace_back(std::make_shared<Node>(*this, id, retry_time));
      node->host.context.options.logger = events_.emplace_back(std::make_shared<EventNames>());
      founders_.push_back(node->host.node->address());
      services_.push_back(cluster::make_routing_service(node, node->peers));
    }
    for (const auto& node : nodes_) node->coordinator.open_replica().value();
    store.create("t", 3);
  }
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;
  ~Network() override {
    for (const auto& node : nodes_) node->peers.close();
    for (const auto& node : nodes_) (void)node->coordinator.close_replica();
    (void)store.broker->close();
    for (const auto& node : nodes_) node->host.context.executor.stop();
  }

  Service& service() override { return at(0); }
  Service& at(std::size_t node) { return *services_.at(node); }
  Context& context(std::int32_t node) { return nodes_.at(index(node))->host.context; }
  ReplicatedCoordinator& coordinator(std::int32_t node) {
    return nodes_.at(index(node))->coordinator;
  }
  EventNames& events(std::int32_t node) { return *events_.at(index(node)); }
  cluster::Peers& peers(std::int32_t node) { return nodes_.at(index(node))->peers; }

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
  std::atomic<bool> stores_markers{true};
  std::atomic<bool> knows_topics{true};  // the coordinators do
  std::atomic<std::uint64_t> metadata_position{1};
  std::atomic<std::uint32_t> recoveries{0};

 private:
  class Node;

  static std::size_t index(std::int32_t number) { return static_cast<std::size_t>(number); }
  std::int32_t coordinator_node();
  void deliver(std::int32_t to, const Buffer& request,
               const std::function<void(Result<Buffer>)>& done);

  // The direct service of a node, and its catalog.
  class Node final : public DirectService, public Catalog {
   public:
    Node(Network& network, std::int32_t id, Millis retry_time)
        : Catalog(network.store.service().options()),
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
    TopicPtr topic(std::string_view name) const override {
      const TopicPtr stored = real().catalog().topic(name);
      if (!stored) return nullptr;
      auto placed = std::make_shared<TopicMetadata>(*stored);
      for (std::size_t i = 0; i < placed->partitions.size(); ++i)
        placed->partitions[i].leader = network_.leaders.at(i);
      return placed;
    }

    void produce(ProduceRequest request, Done<ProduceResult> done) override {
      if (!leads(request.to)) return done({{Errc::not_leader_or_follower}});
      real().produce(std::move(request), std::move(done));
    }
    Cancel fetch(FetchRequest request, Done<FetchResult> done) override {
      return real().fetch(std::move(request), std::move(done));
    }
    void dispatch(LeaderRequest sent) override { real().dispatch(std::move(sent)); }
    void dispatch(CoordinatorRequest sent) override { coordinator.dispatch(std::move(sent)); }
    bool is_closed() const override { return real().is_closed(); }
    Catalog& catalog() const override { return *catalog_; }
    TopicPtr topic(const Uuid& id) const override { return real().catalog().topic(id); }

    // Routing does not use these.
    Result<void> close() override { return {}; }
    std::string location() const override { return {}; }
    BrokerCounters counters() const override { return {}; }
    TierMetrics tier_metrics() const override { return {}; }
    std::string cluster_id() const override { return {}; }
    std::vector<TopicPtr> topics() const override { return {}; }
    void create_topic(CreateTopicRequest, Done<TopicResult>) override {}
    void delete_topic(std::string, Done<Status>) override {}
    void add_partitions(std::string, std::int32_t, bool, Done<Status>) override {}
    void alter_config(AlterConfigRequest, Done<Status>) override {}
    std::uint64_t values_revision() const override { return 0; }
    void write_values(std::string, std::vector<KeyValue>, Done<Status>) override {}
    std::optional<std::string> get(std::string_view) const override { return {}; }
    std::vector<KeyValue> scan(std::string_view) const override { return {}; }

   private:
    Service& real() const { return network_.store.service(); }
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
    ReplicatedCoordinator::Ports coordinator_ports() {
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

    Catalog* const catalog_ = this;
    Network& network_;
    const std::int32_t id_;

   public:
    TableHost host;
    ReplicatedCoordinator coordinator;
    cluster::Peers peers;
  };

  std::vector<std::string> founders_;
  std::vector<std::shared_ptr<EventNames>> events_;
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

inline void Network::deliver(std::int32_t to, const Buffer& request,
                             const std::function<void(Result<Buffer>)>& done) {
  std::unique_lock lock(mutex_);
  const Fate fate =
      filter_ ? filter_(to, cluster::routing::decode_call(request).value()) : Fate::delivered;
  lock.unlock();
  if (fate == Fate::ignored) return;
  if (fate == Fate::refused) return done(Error(varve::Errc::timed_out, "no connection"));
  peers(to).receive(request, [this, to, request, fate, done](Buffer reply) {
    if (fate == Fate::twice)
      return peers(to).receive(request, [done, reply](const Buffer&) { done(reply); });
    if (fate == Fate::delivered) return done(std::move(reply));
    done(Error(varve::Errc::indeterminate, "the connection was lost"));
  });
}

}  // namespace varve::stream
