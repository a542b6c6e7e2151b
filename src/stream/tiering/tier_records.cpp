#include "stream/tiering/tier_records.hpp"

#include <future>
#include <utility>

namespace varve::inline v0::stream {
namespace {

class LocalTierRecords final : public TierRecords {
 public:
  explicit LocalTierRecords(Table& table) : table_(table) {}

  std::vector<KeyValue> scan(std::string_view prefix) const override { return table_.scan(prefix); }
  std::optional<std::string> get(std::string_view key) const override { return table_.get(key); }
  Result<void> write(std::vector<KeyValue> changes) override {
    return table_.write_now(std::move(changes)).result();
  }
  Result<void> sync() override { return {}; }
  Error undecodable() const override { return table_.undecodable(); }

 private:
  Table& table_;
};

class ClusterTierRecords final : public TierRecords {
 public:
  ClusterTierRecords(ClusterTierPorts ports, std::stop_token stop)
      : ports_(std::move(ports)), stop_(std::move(stop)) {}

  std::vector<KeyValue> scan(std::string_view prefix) const override { return ports_.scan(prefix); }

  std::optional<std::string> get(std::string_view key) const override {
    for (KeyValue& entry : ports_.scan(key))
      if (entry.key == key) return std::move(entry.value);
    return std::nullopt;
  }

  Result<void> write(std::vector<KeyValue> changes) override {
    return await([&](Done<Status> done) { ports_.write(std::move(changes), std::move(done)); });
  }

  Result<void> sync() override { return await(ports_.sync); }

  Error undecodable() const override {
    return {varve::Errc::unsupported_format,
            "the cluster's metadata has tiering state in an unknown format; upgrade varve"};
  }

 private:
  Result<void> await(const std::function<void(Done<Status>)>& start) const {
    const Status status = wait_or_stop(stop_, start);
    if (!status.ok() && stop_.stop_requested()) return varve::Errc::closed;
    return status.result();
  }

  const ClusterTierPorts ports_;
  const std::stop_token stop_;
};

}  // namespace

Status wait_or_stop(const std::stop_token& stop, const std::function<void(Done<Status>)>& start) {
  const auto promise = std::make_shared<std::promise<Status>>();
  auto status = promise->get_future();
  start([promise](Status result) { promise->set_value(std::move(result)); });
  while (status.wait_for(Millis(50)) != std::future_status::ready)
    if (stop.stop_requested()) return closed_status();
  return status.get();
}

std::unique_ptr<TierRecords> local_tier_records(Table& metadata) {
  return std::make_unique<LocalTierRecords>(metadata);
}

std::unique_ptr<TierRecords> cluster_tier_records(ClusterTierPorts ports, std::stop_token stop) {
  return std::make_unique<ClusterTierRecords>(std::move(ports), std::move(stop));
}

}  // namespace varve::inline v0::stream
