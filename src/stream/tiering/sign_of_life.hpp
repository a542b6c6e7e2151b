// SignOfLife: the object that a running owner keeps changing, so that nobody claims its store by
// mistake. No clocks are compared: an observer only looks for a change.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <stop_token>
#include <string_view>

#include "stream/api/cluster.hpp"
#include "stream/api/common.hpp"
#include "stream/base/executor.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::inline v0::stream {

struct VARVE_EXPORT SignOfLife {
  static constexpr const char* key = "probe";

  static constexpr Millis period_min{
      1000};  // Google's store allows one write of an object a second
  static constexpr Millis period_max{60'000};
  static Millis period_for(Millis tier_interval) {
    return std::clamp(10 * tier_interval, period_min, period_max);
  }

  Uuid owner{};  // StoreOwner::id of its writer; it says nothing about another owner
  // Random. In a cluster its upper half is that of the NodeInfo::boot of its writer.
  std::int64_t nonce = 0;
  Millis period{0};  // at which each node of the owner looks at it

  // `cluster` is null for a single broker.
  static std::int64_t draw_nonce(const ClusterView* cluster);

  // nullopt if the store has none.
  static Result<std::optional<SignOfLife>> read(tier::ObjectStore& store,
                                                const std::stop_token& stop);
  Result<void> write(tier::ObjectStore& store, const std::stop_token& stop) const;

  // After so long without a change, the owner counts as stopped. A node leaves the writing to
  // another while that does it, so one period can be missed.
  Millis silence() const { return 3 * period; }

  friend bool operator==(const SignOfLife&, const SignOfLife&) = default;
};

// A broker on a disk snapshot has the ID of its original. So after each start, the owner of a store
// watches the sign of life to learn whether another broker writes it. No I/O.
class VARVE_EXPORT TwinWatch {
 public:
  enum class Verdict : std::uint8_t {
    undecided,
    alone,      // nobody writes the sign, or a node of this cluster does
    suspected,  // it keeps changing, but a node that is not heard may be its writer
    twin,
  };

  explicit TwinWatch(const Uuid& owner) : owner_(owner) {}

  // `sign` was read between `asked` and `answered`. `cluster` is null for a single broker.
  Verdict observe(const std::optional<SignOfLife>& sign, Clock::time_point asked,
                  Clock::time_point answered, const ClusterView* cluster);

 private:
  Uuid owner_;
  std::optional<SignOfLife> last_;
  Clock::time_point since_{};
  int changes_ = 0;
  int foreign_changes_ = 0;  // while all nodes were heard
};

// Fails with varve::Errc::locked, `danger` and `remedy` if the sign changes within its silence(), and
// otherwise blocks for that long. A store without a sign passes.
Result<void> refuse_running_owner(tier::ObjectStore& store, std::string_view danger,
                                  std::string_view remedy);

}  // namespace varve::inline v0::stream
