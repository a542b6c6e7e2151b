// NodeService: gives each request to a partition or the coordinator of its own node.
#pragma once

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/base/finding_history.hpp"
#include "stream/node/broker_node.hpp"
#include "stream/node/disk_prober.hpp"
#include "stream/node/node_findings.hpp"

namespace varve::inline v0::stream {

// In a cluster it refuses the requests that belong to another node. It is a member of its node.
class VARVE_EXPORT NodeService final : public DirectService {
 public:
  explicit NodeService(BrokerNode& node) : node_(node) {}

  BrokerNode& node() const { return node_; }

  Result<void> close() override { return node_.close(); }
  bool is_closed() const override { return node_.context().closed; }
  std::string location() const override { return node_.context().volume->describe(); }
  void disk_space(const Done<DiskSpace>& done) override;
  void describe_disk(const Done<DiskReport>& done) override;
  BrokerCounters counters() const override;
  std::shared_ptr<void> count_connection() override;
  bool has_excess_connections() const override;
  void note_refused_connection(std::string_view why, bool is_of_host) override;
  TierMetrics tier_metrics() const override;
  std::string store_claim_id() const override;
  Findings own_findings() const override { return node_.context().findings.collect(); }
  std::string file_system_risk() const override { return node_.context().file_system_risk; }
  FindingBoard* finding_board() override { return &node_.context().findings; }
  FindingHistory* finding_history() override { return &history_; }
  Outcomes* outcomes() override { return node_.context().outcomes.get(); }
  DiskSpace measured_space() const override;
  void watch(void (*review)(DirectService&)) override;
  void probe_disk(const Done<Findings>& done) override;
  void call_after(Millis delay, const std::function<void()>& task) override;
  Catalog& catalog() const override { return node_.catalog(); }

  void produce(ProduceRequest request, Done<ProduceResult> done) override;
  Cancel fetch(FetchRequest request, Done<FetchResult> done) override;
  std::shared_ptr<FetchSession> open_fetch_session() override;
  std::shared_ptr<ReplicaSelector> open_replica_selector(const std::string& rack) override;
  void dispatch(LeaderRequest sent) override;
  void dispatch(CoordinatorRequest sent) override;

 private:
  void list_holds();
  void report(Findings& all);

  BrokerNode& node_;
  DiskProber prober_{node_.context()};
  std::mutex listing_mutex_;
  std::vector<Done<DiskReport>> awaiting_holds_;  // they share the next listing
  bool is_listing_ = false;
  FindingHistory history_;
  FindingSource findings_{node_.context().findings, [this](Findings& all) { report(all); }};
};

}  // namespace varve::inline v0::stream
