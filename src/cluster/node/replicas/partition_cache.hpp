// PartitionCache: shows a partition's WriteCache to its Raft replica.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "raft/node/node_control.hpp"
#include "stream/partition/write_cache.hpp"

namespace varve::inline v0::cluster {

class PartitionCache final : public raft::CacheOwner {
 public:
  using OnCaughtUp = std::function<void(const std::uint32_t& lost_epoch)>;

  PartitionCache(std::shared_ptr<stream::WriteCache> cache, OnCaughtUp on_caught_up)
      : cache_(std::move(cache)), on_caught_up_(std::move(on_caught_up)) {}

  bool may_cache() const override { return cache_->is_enabled(); }
  bool keeps_unsynced() override { return cache_->keeps_unsynced(); }
  bool caches_submission() const override { return cache_->caches_round; }
  Past past() const override {
    return {cache_->has_cached(), cache_->is_lost(), cache_->lost_epoch()};
  }
  void on_caught_up(std::uint64_t lost_term) override {
    on_caught_up_(static_cast<std::uint32_t>(lost_term));
  }
  void on_group_loss(std::uint64_t term) override { cache_->recovery_epoch = term; }
  bool has_handled_loss(std::uint64_t term) const override {
    return cache_->reported_epoch == term;
  }

 private:
  const std::shared_ptr<stream::WriteCache> cache_;
  const OnCaughtUp on_caught_up_;
};

}  // namespace varve::inline v0::cluster
