#include "stream/tiering/sign_of_life.hpp"

#include <thread>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/tiering/store_owner.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::string_view sign_magic = "VARVELIV";
constexpr std::uint64_t writer_bits = 0xffff'ffff'0000'0000;
// A write from before a crash can arrive late, so one change proves nothing.
constexpr int changes_by_twin = 3;

bool has_written(const NodeInfo& node, const SignOfLife& sign) {
  return node.boot != 0 &&
         ((node.boot ^ static_cast<std::uint64_t>(sign.nonce)) & writer_bits) == 0;
}

}  // namespace

std::int64_t SignOfLife::draw_nonce(const ClusterView* cluster) {
  const std::uint64_t random = detail::random_bits(nullptr);
  const NodeInfo* const self = cluster != nullptr ? cluster->find(cluster->self) : nullptr;
  const std::uint64_t writer = self != nullptr ? self->boot : random;
  return static_cast<std::int64_t>((writer & writer_bits) | (random & ~writer_bits));
}

Result<std::optional<SignOfLife>> SignOfLife::read(tier::ObjectStore& store,
                                                   const std::stop_token& stop) {
  const auto object = read_checked_object(store, key, sign_magic, stop);
  // A check of access has an empty object there for a moment.
  if (!object.has_value() && object.error() != varve::Errc::corrupt) return object.error();
  const auto value = object.value_or(std::nullopt);
  if (!value) return std::optional<SignOfLife>();
  WireReader in = WireReader::versioned(*value);
  const SignOfLife sign{in.uuid(), in.i64(), Millis(in.i64())};
  if (!in.done() || sign.period < period_min || sign.period > period_max)
    return newer_object(store, key);
  return std::optional(sign);
}

Result<void> SignOfLife::write(tier::ObjectStore& store, const std::stop_token& stop) const {
  const std::string value =
      WireWriter::versioned().uuid(owner).i64(nonce).i64(period.count()).take();
  return write_checked_object(store, key, sign_magic, value, stop);
}

TwinWatch::Verdict TwinWatch::observe(const std::optional<SignOfLife>& sign,
                                      Clock::time_point asked, Clock::time_point answered,
                                      const ClusterView* cluster) {
  if (!sign || sign->owner != owner_) return Verdict::alone;
  bool hears_all = true;
  if (cluster != nullptr) {
    for (const NodeInfo& node : cluster->nodes) {
      if (has_written(node, *sign)) return Verdict::alone;
      hears_all = hears_all && node.alive && !node.release.version.empty();
    }
  }
  if (last_ != sign) {
    if (last_ && (cluster == nullptr || cluster->ready)) {
      ++changes_;
      if (hears_all) ++foreign_changes_;
    }
    last_ = sign;
    since_ = answered;
  }
  if (foreign_changes_ >= changes_by_twin) return Verdict::twin;
  if (asked >= since_ + sign->silence()) return Verdict::alone;
  return changes_ >= changes_by_twin ? Verdict::suspected : Verdict::undecided;
}

Result<void> refuse_running_owner(tier::ObjectStore& store, std::string_view danger,
                                  std::string_view remedy) {
  VARVE_TRY_ASSIGN(const auto first, SignOfLife::read(store, {}));
  if (!first) return {};
  const Clock::time_point deadline = Clock::now() + first->silence();
  for (bool is_last = false; !is_last;) {
    std::this_thread::sleep_for(first->period / 10);
    is_last = Clock::now() >= deadline;
    VARVE_TRY_ASSIGN(const auto now, SignOfLife::read(store, {}));
    if (now == first) continue;
    const Error refusal(varve::Errc::locked, fmt::format("the owner of {} is running, and {}",
                                                         store.describe(), danger));
    return detail::advised(refusal, fmt::format(". {}", remedy));
  }
  return {};
}

}  // namespace varve::inline v0::stream
