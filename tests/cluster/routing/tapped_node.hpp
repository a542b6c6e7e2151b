// A node of a real cluster whose calls a test delays and repeats.
#pragma once

#include "cluster/node/cluster_node.hpp"
#include "cluster/routing/calls.hpp"
#include "cluster/routing/routing_service.hpp"
#include "deployment.hpp"

namespace varve::stream {

// It joins `at` and has no replicas, so all its calls go to the three other nodes.
class TappedNode final : public ServiceCalls {
 public:
  enum class Fault : std::uint8_t {
    twice,           // a copy of the call is kept
    late,            // the call is kept, and its sender loses the connection
    lost,            // the call is kept, and its sender waits
    late_and_moved,  // the same, while the leader moves away and back
  };

  explicit TappedNode(Deployment& at)
      : at_(at),
        direct_(at.nodes[at.nodes.join()].service()),
        peers(context_, direct_->direct(), coordinator_,
              {.call = [this](const std::string& to, const Buffer& request, Millis,
                              const auto& done) { transmit(to, request, done); }}),
        service_(cluster::make_routing_service({direct_, &direct_->direct()}, peers)) {
    context_.executor.start(3).value();
    REQUIRE(comes_true([&] { return direct_->catalog().topic("t") != nullptr; }));
    for (std::int32_t id = 1; id <= 3; ++id) {
      receivers_[at.nodes.node(id).options.listen] =
          &cluster::ClusterNode::of(at.nodes.service(id))->peers();
    }
  }
  TappedNode(const TappedNode&) = delete;
  TappedNode& operator=(const TappedNode&) = delete;
  ~TappedNode() override {
    peers.close();
    context_.executor.stop();
  }

  Service& service() override { return *service_; }

  // Runs `request`, whose first call of kind C meets `fault`. Afterwards the same nodes lead as
  // before.
  template <class C, class Request>
  auto disturb(Fault fault, Request request) {
    const std::int32_t coordinator = at_.coordinator_node();
    const std::int32_t leader = at_.leader_node();
    const auto place = [&](std::int32_t step) {
      if (fault != Fault::late_and_moved) return;
      const auto subject =
          cluster::routing::subject_of(cluster::routing::decode_call(last_kept()).value());
      subject.value().target ? at_.move_leader((leader - 1 + step) % 3 + 1)
                             : at_.move_coordinator((coordinator - 1 + step) % 3 + 1);
    };
    {
      const std::lock_guard lock(mutex_);
      armed_ = {kind_of<C>, fault};
    }
    auto result = std::async(std::launch::async, std::move(request));
    REQUIRE(comes_true([&] {
      const std::lock_guard lock(mutex_);
      return !armed_;
    }));
    place(1);
    result.wait();
    place(0);
    return result.get();
  }

  // Delivers the calls that were kept, twice each, and waits for their replies.
  void release() {
    std::unique_lock lock(mutex_);
    const auto kept = std::exchange(kept_, {});
    lock.unlock();
    REQUIRE_FALSE(kept.empty());
    for (const Kept& one : kept) {
      for (int copy = 0; copy < 2; ++copy)
        wait_for<Buffer>([&](const auto& done) { one.receiver->receive(one.request, done); });
    }
  }

 private:
  struct Kept {
    cluster::Peers* receiver = nullptr;
    Buffer request;
  };
  template <class C>
  static inline const std::size_t kind_of = cluster::routing::Call(C()).index();

  Buffer last_kept() {
    const std::lock_guard lock(mutex_);
    return kept_.back().request;
  }

  void transmit(const std::string& to, const Buffer& request,
                const std::function<void(Result<Buffer>)>& done) {
    cluster::Peers* const receiver = receivers_.at(to);
    std::optional<Fault> fault;
    {
      const std::lock_guard lock(mutex_);
      if (armed_ && armed_->first == cluster::routing::decode_call(request).value().index()) {
        fault = armed_->second;
        armed_.reset();
        kept_.push_back({receiver, request});
      }
    }
    if (fault == Fault::late) return done(Error(varve::Errc::indeterminate, "connection lost"));
    if (!fault || fault == Fault::twice) receiver->receive(request, done);
  }

  Deployment& at_;
  const std::shared_ptr<Service> direct_;
  Context context_;
  ReplicatedCoordinator coordinator_{context_, {}};
  std::map<std::string, cluster::Peers*> receivers_;
  std::mutex mutex_;
  std::optional<std::pair<std::size_t, Fault>> armed_;
  std::vector<Kept> kept_;

 public:
  cluster::Peers peers;

 private:
  const std::shared_ptr<Service> service_;
};

}  // namespace varve::stream
