// Backups and verification, with the settings of the C API.
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "arguments.hpp"
#include "binding.hpp"
#include "c/intact.hpp"
#include "c/settings.hpp"
#include "module.hpp"
#include "varve/inspect.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::python {
namespace {

// Runs `work` without the GIL, and gives it a Progress that runs signal handlers. Their exception
// passes through `work`. It does so only every 50 ms, because it may have to wait for the GIL.
template <class Work>
auto interruptibly(const Work& work) {
  using Clock = std::chrono::steady_clock;
  const ReleasedGil released;
  Clock::time_point last = Clock::now();
  return work(Progress([&](std::uint64_t /*done*/, std::uint64_t /*total*/) {
    if (Clock::now() - last < std::chrono::milliseconds(50)) return;
    released.handle_signals();
    last = Clock::now();
  }));
}

OffsetRange back_up(const SharedLog& log, PyObject* directory, PyObject* settings) {
  const std::string to = to_text(directory);
  SnapshotOptions options = c::parse_backup_settings(SettingLines(settings).get()).value();
  return interruptibly([&](Progress progress) {
    options.progress = std::move(progress);
    return log->snapshot(to, options).value().offsets;
  });
}

OffsetRange restore_backup(PyObject* backup, PyObject* directory, PyObject* settings) {
  const std::string from = to_text(backup);
  const std::string to = to_text(directory);
  RestoreOptions options = c::parse_restore_settings(SettingLines(settings).get()).value();
  return interruptibly([&](Progress progress) {
    options.progress = std::move(progress);
    return restore(from, to, options).value().offsets;
  });
}

// Returns the error for the damage or None, the damage, and the other fields of the report.
Ref verify_directory(PyObject* directory) {
  const std::string path = to_text(directory);
  const VerifyReport report =
      interruptibly([&](const Progress& progress) { return verify(path, progress).value(); });
  const Result<void> intact = c::check_intact(path, report.damage);
  Ref damage = list_of(report.damage, [](const Damage& one) {
    return tuple_of(to_str(one.file), to_str(one.what), one.offsets);
  });
  return tuple_of(
      intact ? none() : python::to_exception(intact.error()), std::move(damage),
      tuple_of(report.offsets, report.segments, report.records, report.bytes, report.torn.size()));
}

}  // namespace

void add_backups(PyObject* module) {
  add_function<back_up>(module, "backup");
  add_function<restore_backup>(module, "restore_backup");
  add_function<verify_directory>(module, "verify");
}

}  // namespace varve::inline v0::python
