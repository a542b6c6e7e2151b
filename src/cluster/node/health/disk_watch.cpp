#include "cluster/node/health/disk_watch.hpp"

#include <algorithm>
#include <atomic>
#include <utility>

#include "stream/base/disk_budget.hpp"
#include "stream/base/disk_probe.hpp"
#include "stream/base/event_tap.hpp"
#include "stream/coordinator/replicated_coordinator.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint64_t probe_bytes = 5u << 20;  // more than releasing the reserve frees

Result<void> allocate_probe(stream::Volume& volume) {
  VARVE_TRY_ASSIGN(const auto storage, volume.open(stream::probe_folder, true));
  VARVE_TRY_ASSIGN(const auto file, storage->open("space", OpenMode::create));
  auto allocated = file->allocate(probe_bytes);
  (void)storage->remove("space");
  return allocated;
}

// Whether the event is of the log of the metadata or of the coordinator.
bool is_of_replicated_table(const LogEvent& event) {
  const auto log = std::ranges::find(event.fields, "log", &LogField::name);
  const auto* path =
      log != event.fields.end() ? std::get_if<std::string_view>(&log->value) : nullptr;
  if (path == nullptr) return false;
  const std::string_view folder = path->substr(path->rfind('/') + 1);
  return folder.starts_with(metadata_folder) ||
         folder.starts_with(stream::ReplicatedCoordinator::folder);
}

}  // namespace

// The events no_space.
struct DiskWatch::Shortages {
  std::atomic<std::uint64_t> count{0};
  std::atomic<bool> stops_table{false};  // since the last test
};

struct DiskWatch::Test {
  bool writes = false;
  bool reads = false;
  Result<void> written{};
  Result<void> read{};
  Micros took{0};
};

DiskWatch::DiskWatch(NodeCore& core, stream::Task on_change)
    : core_(core), on_change_(std::move(on_change)), shortages_(std::make_shared<Shortages>()) {
  core.broker.options.logger = std::make_shared<stream::EventTap>(
      core.broker.options.logger, [shortages = shortages_](const LogEvent& event) {
        if (event.name != "no_space") return;
        if (is_of_replicated_table(event)) shortages->stops_table = true;
        ++shortages->count;
      });
}

void DiskWatch::tick(const Gossip& gossip) {
  stream::DiskBudget& budget = *core_.broker.disk;
  std::set<std::string> full_nodes;
  for (const auto& [id, node] : core_.metadata->nodes())
    if (id != core_.self() && gossip.is_full(id) && !gossip.is_down(id))
      full_nodes.insert(node.address);
  budget.set_full_nodes(std::move(full_nodes));
  note_space();

  if (waiting_) *waiting_ += core_.tick();
  const bool is_due = Clock::now() >= due_;
  if (is_due) list_kept_copies();
  const bool has_failed =
      core_.broker.counters.storage_errors + shortages_->count != errors_ && !core_.disk_full;
  if (!waiting_ && (is_due || has_failed)) begin_test();
}

void DiskWatch::test_now(Done<Result<void>> done) {
  constexpr std::size_t waiters_max = 64;  // those of a hung disk have long given up
  if (waiters_.size() == waiters_max) waiters_.erase(waiters_.begin());
  waiters_.push_back(std::move(done));
  if (!waiting_) begin_test();
}

void DiskWatch::begin_test() {
  waiting_ = Micros(0);
  due_ = Clock::now() + std::chrono::seconds(1) - core_.tick() / 2;
  const std::uint64_t errors = core_.broker.counters.storage_errors + shortages_->count;
  const bool has_failed = std::exchange(errors_, errors) != errors && !core_.disk_full;
  // The test must not take the reserve.
  const bool suspect = (has_failed || out_of_space_) && core_.broker.disk->admits(probe_bytes);
  // A node that is refused leaves its directory empty.
  const auto test = std::make_shared<Test>(Test{core_.identity.is_member(), !waiters_.empty()});
  const auto run = [this, test, suspect] {
    const Clock::time_point began = Clock::now();
    if (test->writes) test->written = stream::write_disk_probe(*core_.broker.volume);
    test->took = std::chrono::duration_cast<Micros>(Clock::now() - began);
    if (test->writes && test->reads) test->read = stream::read_disk_probe(*core_.broker.volume);
    return check_space(suspect);
  };
  core_.on_disk(
      run, [this, test, waiters = std::exchange(waiters_, {})](const Result<void>& space) {
        waited_ = std::min(test->took, std::exchange(waiting_, std::nullopt).value_or(test->took));
        if (test->writes) note_sync(*test);
        out_of_space_ = !space && space.error() == varve::Errc::no_space;
        note_space();
        for (const auto& done : waiters) done(test->written ? test->read : test->written);
        if (!waiters_.empty() && !waiting_) begin_test();
      });
}

void DiskWatch::note_sync(const Test& test) {
  constexpr std::size_t samples_max = 5;
  const bool has_failed = !test.written && !detail::is_transient(test.written.error());
  failure_.reset();
  if (std::exchange(last_has_failed_, has_failed) && has_failed) failure_ = test.written.error();
  if (!test.written) return;
  samples_.push_back(test.took);
  if (samples_.size() > samples_max) samples_.pop_front();
}

DiskReading DiskWatch::reading() const {
  std::vector<Micros> sorted(samples_.begin(), samples_.end());
  std::ranges::sort(sorted);
  return {sorted.empty() ? Micros(0) : sorted[(sorted.size() - 1) / 2],
          std::max(waited_, waiting_.value_or(Micros(0)))};
}

void DiskWatch::note_space() {
  const bool full = out_of_space_ || core_.broker.disk->is_full();
  if (std::exchange(core_.disk_full, full) == full) return;
  core_.broker.disk->request_measurement();  // which tells whether it is for lack of inodes
  core_.broker.log(full ? LogLevel::error : LogLevel::info,
                   full ? "node_disk_full" : "node_disk_available",
                   {{"directory", core_.broker.volume->describe()}});
  on_change_();
}

// Apart from the test, because it waits while a replica is being set aside.
void DiskWatch::list_kept_copies() {
  if (std::exchange(is_listing_, true)) return;
  const auto kept = std::make_shared<std::vector<std::string>>(core_.kept_copies);
  const auto list = [this, kept] {
    *kept = core_.kept.list();
    return Result<void>();
  };
  core_.on_disk(list, [this, kept](const Result<void>&) {
    is_listing_ = false;
    if (std::exchange(core_.kept_copies, *kept) != *kept) on_change_();
  });
}

// The free space does not show quotas, so after an error this allocates a file to find out.
Result<void> DiskWatch::check_space(bool suspect) const {
  stream::Volume& volume = *core_.broker.volume;
  VARVE_TRY_ASSIGN(const auto storage, volume.open(stream::node_folder, false));
  Result<void> result;
  if (storage->available_bytes().value_or(probe_bytes) < probe_bytes) {
    result = varve::Errc::no_space;
  } else if (suspect) {
    result = allocate_probe(volume);
  }
  // The metadata must keep growing, or this node would not learn that a topic has been deleted.
  if (shortages_->stops_table.exchange(false)) (void)core_.broker.reserve.release(volume);
  return result;
}

}  // namespace varve::inline v0::cluster
