// The functions of varve/c/backup.h.
#include <string>
#include <vector>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/intact.hpp"
#include "c/settings.hpp"
#include "c/status.hpp"
#include "varve/inspect.hpp"
#include "varve/snapshot.hpp"

namespace varve::inline v0::c {
namespace {

int finish_copy(const Result<SnapshotReport>& copied, varve_range* offsets) {
  if (copied && offsets != nullptr) *offsets = from_range(copied->offsets);
  return status_of(copied);
}

// A report that owns what it points to.
class OwnedVerifyReport : public varve_verify_report {
 public:
  explicit OwnedVerifyReport(const VerifyReport& from)
      : varve_verify_report{}, found_(from.damage) {
    for (const Damage& one : found_)
      views_.push_back({one.file.c_str(), one.what.c_str(), from_range(one.offsets)});
    pointers_ = pointers_to(views_);
    offsets = from_range(from.offsets);
    segments = from.segments;
    records = from.records;
    bytes = from.bytes;
    damage = pointers_.data();
    damage_count = pointers_.size();
    torn_count = from.torn.size();
  }
  OwnedVerifyReport(const OwnedVerifyReport&) = delete;
  OwnedVerifyReport& operator=(const OwnedVerifyReport&) = delete;

 private:
  const std::vector<Damage> found_;
  std::vector<varve_damage> views_;
  std::vector<const varve_damage*> pointers_;
};

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_backup(const varve_log* log, const char* directory,
                                const char* const* settings, varve_range* offsets) {
  if (log == nullptr || directory == nullptr) return c::fail_null(__func__, "log and directory");
  return c::shielded([&] {
    const auto options = c::parse_backup_settings(settings);
    if (!options) return c::fail(options.error());
    return c::finish_copy(log->log.snapshot(directory, *options), offsets);
  });
}

VARVE_C_EXPORT int varve_restore_backup(const char* backup, const char* directory,
                                        const char* const* settings, varve_range* offsets) {
  if (backup == nullptr || directory == nullptr)
    return c::fail_null(__func__, "backup and directory");
  return c::shielded([&] {
    const auto options = c::parse_restore_settings(settings);
    if (!options) return c::fail(options.error());
    return c::finish_copy(varve::restore(backup, directory, *options), offsets);
  });
}

VARVE_C_EXPORT int varve_verify(const char* directory, const varve_verify_report** report) {
  if (report != nullptr) *report = nullptr;
  if (directory == nullptr) return c::fail_null(__func__, "directory");
  return c::shielded([&] {
    const auto found = varve::verify(directory);
    if (!found) return c::fail(found.error());
    const auto intact = c::check_intact(directory, found->damage);
    if (report != nullptr) *report = new c::OwnedVerifyReport(*found);
    return c::status_of(intact);
  });
}

VARVE_C_EXPORT void varve_verify_report_free(const varve_verify_report* report) {
  delete static_cast<const c::OwnedVerifyReport*>(report);
}
