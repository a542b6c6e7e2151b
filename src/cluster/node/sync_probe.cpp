#include "cluster/node/sync_probe.hpp"

#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

Result<void> write_probe(stream::Volume& volume) {
  auto storage = volume.open(probe_folder, false);
  if (!storage) storage = volume.open(probe_folder, true);
  if (!storage) return storage.error();
  auto file = (*storage)->open("sync", OpenMode::write);
  if (!file) file = (*storage)->open("sync", OpenMode::create);
  if (!file) return file.error();
  VARVE_TRY((*file)->write_at({0}, bytes("varve writes this file to test the disk.\n")));
  return (*file)->sync();
}

}  // namespace

void SyncProbe::tick() {
  if (waiting_) *waiting_ += core_.tick();
  if (waiting_ || Clock::now() < due_) return;
  waiting_ = Micros(0);
  due_ = Clock::now() + std::chrono::seconds(1) - core_.tick() / 2;
  const auto took = std::make_shared<Micros>();
  const auto probe = [this, took] {
    const Clock::time_point began = Clock::now();
    auto result = write_probe(*core_.broker.volume);
    *took = std::chrono::duration_cast<Micros>(Clock::now() - began);
    return result;
  };
  core_.on_disk(probe, [this, took](const Result<void>& result) { finish(result, *took); });
}

void SyncProbe::finish(const Result<void>& result, Micros took) {
  constexpr std::size_t samples_max = 5;
  waited_ = std::min(took, std::exchange(waiting_, std::nullopt).value_or(took));
  const bool has_failed = !result && !detail::is_transient(result.error());
  failure_.reset();
  if (std::exchange(last_has_failed_, has_failed) && has_failed) failure_ = result.error();
  if (!result) return;
  samples_.push_back(took);
  if (samples_.size() > samples_max) samples_.pop_front();
}

DiskReading SyncProbe::reading() const {
  std::vector<Micros> sorted(samples_.begin(), samples_.end());
  std::ranges::sort(sorted);
  return {sorted.empty() ? Micros(0) : sorted[(sorted.size() - 1) / 2],
          std::max(waited_, waiting_.value_or(Micros(0)))};
}

}  // namespace varve::inline v0::cluster
