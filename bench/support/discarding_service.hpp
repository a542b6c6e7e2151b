// The baseline of the gateways: a broker that acknowledges batches without storing them.
#pragma once

#include <memory>
#include <utility>

#include "stream/api/service.hpp"
#include "varve/stream/broker.hpp"

namespace varve::inline v0::stream {

class DiscardingService final : public DirectService {
 public:
  // Affects the gateways that are started afterwards.
  static void install(Broker& broker) {
    auto& service = const_cast<std::shared_ptr<Service>&>(broker.service());
    service = std::make_shared<DiscardingService>(service);
  }

  explicit DiscardingService(std::shared_ptr<Service> real) : real_(std::move(real)) {}

  void produce(ProduceRequest /*request*/, Done<ProduceResult> done) override {
    done({.base_offset = 0});
  }

  // Everything else goes to the real broker.
  Result<void> close() override { return real_->close(); }
  bool is_closed() const override { return real_->is_closed(); }
  std::string location() const override { return real_->location(); }
  BrokerCounters counters() const override { return real_->counters(); }
  TierMetrics tier_metrics() const override { return real_->tier_metrics(); }
  Catalog& catalog() const override { return real_->catalog(); }
  Cancel fetch(FetchRequest request, Done<FetchResult> done) override {
    return real_->fetch(std::move(request), std::move(done));
  }
  void dispatch(LeaderRequest sent) override { real_->dispatch(std::move(sent)); }
  void dispatch(CoordinatorRequest sent) override { real_->dispatch(std::move(sent)); }

 private:
  std::shared_ptr<Service> real_;
};

}  // namespace varve::inline v0::stream
