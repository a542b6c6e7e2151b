#include "cluster/node/disk_watch.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

#include "cluster/node/sync_probe.hpp"
#include "stream/base/disk_budget.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint64_t probe_bytes = 5u << 20;  // more than releasing the reserve frees

Result<void> allocate_probe(stream::Volume& volume) {
  VARVE_TRY_ASSIGN(const auto storage, volume.open(probe_folder, true));
  VARVE_TRY_ASSIGN(const auto file, storage->open("space", OpenMode::create));
  auto allocated = file->allocate(probe_bytes);
  (void)storage->remove("space");
  return allocated;
}

}  // namespace

class DiskWatch::Listener final : public Logger {
 public:
  explicit Listener(std::shared_ptr<Logger> next) : next_(std::move(next)) {}

  LogLevel level() const noexcept override {
    return next_ ? std::min(next_->level(), LogLevel::warn) : LogLevel::warn;
  }
  void log(const LogEvent& event) override {
    if (event.name == "no_space") ++shortages;
    if (next_ && event.level >= next_->level()) next_->log(event);
  }

  std::atomic<std::uint64_t> shortages{0};

 private:
  const std::shared_ptr<Logger> next_;
};

DiskWatch::DiskWatch(NodeCore& core, stream::Task on_change)
    : core_(core),
      on_change_(std::move(on_change)),
      listener_(std::make_shared<Listener>(core.broker.options.logger)) {
  core.broker.options.logger = listener_;
}

void DiskWatch::tick(const Gossip& gossip) {
  stream::DiskBudget& budget = *core_.broker.disk;
  std::set<std::string> full_nodes;
  for (const auto& [id, node] : core_.metadata->nodes())
    if (id != core_.self() && gossip.is_full(id) && !gossip.is_down(id))
      full_nodes.insert(node.address);
  budget.set_full_nodes(std::move(full_nodes));

  const std::uint64_t errors = core_.broker.counters.storage_errors + listener_->shortages;
  const bool has_failed = errors != errors_ && !core_.disk_full;
  const bool is_urgent = has_failed || budget.is_full() != over_budget_;
  if (checking_ || (!is_urgent && Clock::now() - checked_ < std::chrono::seconds(1))) return;
  over_budget_ = budget.is_full();
  errors_ = errors;
  checking_ = true;
  const auto kept = std::make_shared<std::vector<std::string>>(core_.kept_copies);
  const auto use = [this, kept](const Result<void>& result) {
    checking_ = false;
    checked_ = Clock::now();
    if (std::exchange(core_.kept_copies, *kept) != *kept) on_change_();
    out_of_space_ = !result && result.error() == varve::Errc::no_space;
    const bool full = out_of_space_ || over_budget_;
    if (std::exchange(core_.disk_full, full) == full) return;
    core_.broker.log(full ? LogLevel::error : LogLevel::info,
                     full ? "node_disk_full" : "node_disk_available",
                     {{"directory", core_.broker.volume->describe()}});
    on_change_();
  };
  // The probe must not take the reserve.
  const bool suspect = (has_failed || out_of_space_) && budget.admits(probe_bytes);
  const auto look = [this, kept, suspect] {
    *kept = core_.kept.list();
    return check(suspect);
  };
  core_.on_disk(look, use);
}

// The free space does not show quotas, so after an error this allocates a file to find out.
Result<void> DiskWatch::check(bool suspect) const {
  stream::Volume& volume = *core_.broker.volume;
  VARVE_TRY_ASSIGN(const auto storage, volume.open(stream::node_folder, false));
  Result<void> result;
  if (storage->available_bytes().value_or(probe_bytes) < probe_bytes) {
    result = varve::Errc::no_space;
  } else if (suspect) {
    result = allocate_probe(volume);
  }
  // The metadata must keep growing, or this node would not learn that a topic has been deleted.
  if (!result && result.error() == varve::Errc::no_space)
    (void)core_.broker.reserve.release(volume);
  return result;
}

}  // namespace varve::inline v0::cluster
