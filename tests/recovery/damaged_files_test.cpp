// Deletes, zeroes, cuts and flips each file of closed and killed logs of each kind. A writer and a
// reader find the true state or an error, and salvage reports whatever it does not restore.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "recovery/damaged_logs.hpp"
#include "support/catch.hpp"
#include "support/sweep.hpp"
#include "varve/inspect.hpp"
#include "varve/salvage.hpp"

namespace varve::test::damaged_logs {
namespace {

// The losses that docs/reference/durability.md lists as undetected.
struct Unnoticed {
  bool reader = false;  // its file is deleted
  bool tail = false;    // the end of a killed log's last segment, with the proof of its sync
};

struct Case {
  const Kind& kind;
  const State& truth;
  Files files;
  Unnoticed unnoticed{};
};

// What is wrong, in words. All checks return an empty string if nothing is.
std::string unless(bool is_right, const std::string& fault) { return is_right ? "" : fault + "; "; }

std::string check_error(const Error& error) {
  return unless(error == Errc::corrupt || error == Errc::failed, "unclear: " + error.message());
}

std::string check_records(const Case& one, const State& found) {
  const auto& truth = one.truth.records;
  if (!std::ranges::includes(truth, found.records)) return "a wrong record; ";
  if (found.errors.contains("records")) return {};
  if (one.unnoticed.tail && found.offsets.end < one.truth.offsets.end)
    return unless(std::equal(found.records.begin(), found.records.end(), truth.begin()), "a hole");
  return unless(found.records == truth && found.offsets == one.truth.offsets,
                "records are missing");
}

bool has_true_pins(const Case& one, const State& found) {
  auto expected = one.truth.pins;
  if (one.unnoticed.reader) expected.erase("mailer");
  if (one.unnoticed.tail)
    for (auto& pin : expected) pin.second = std::min(pin.second, found.offsets.end);
  return found.pins == expected;
}

std::string check_open(const Case& one, const Options& options) {
  const Place place(one.files);
  const auto log = Log::open(place.storage, options);
  if (!log) return check_error(log.error());
  const State found = state_of(*log);
  std::string faults = check_records(one, found);
  for (const auto& error : found.errors) faults += check_error(error.second);
  const auto failed = [&](const char* part) { return found.errors.contains(part); };
  faults += unless(failed("newest") || one.unnoticed.tail || found.newest == one.truth.newest,
                   "an old record passes for the newest");
  return faults + unless(failed("pins") || has_true_pins(one, found), "wrong pins") +
         unless(failed("values") || found.values == one.truth.values, "wrong values") +
         unless(failed("checkpoint") || found.checkpoint == one.truth.checkpoint,
                "a wrong checkpoint");
}

bool covers(const std::vector<Damage>& entries, std::uint64_t offset) {
  return std::ranges::any_of(entries, [&](const Damage& one) {
    return one.offsets.begin.value <= offset && offset < one.offsets.end.value;
  });
}

// Whether the report has a file whose name ends so, or these words.
bool mentions(const SalvageReport& report, std::string_view file, std::string_view words) {
  return std::ranges::any_of(report.lost,
                             [&](const auto& one) { return one.file.ends_with(file); }) ||
         std::ranges::any_of(report.uncertain, [&](const Damage& one) {
           return one.what.find(words) != std::string::npos;
         });
}

std::string check_salvaged_records(const Case& one, const State& found,
                                   const SalvageReport& report) {
  // Beyond the files that are left, nothing knows the offsets.
  const bool may_be_shorter = mentions(report, ".log", "lost unnoticed") ||
                              mentions(report, "MANIFEST", "lost unnoticed") || one.unnoticed.tail;
  for (const auto& [offset, value] : one.truth.records) {
    const auto kept = found.records.find(offset);
    if (kept != found.records.end() && kept->second != value) return "a wrong record; ";
    const bool is_outside = offset < found.offsets.begin.value || offset >= found.offsets.end.value;
    if (kept == found.records.end() && !covers(report.lost, offset) &&
        !(is_outside && may_be_shorter))
      return "record " + std::to_string(offset) + " is missing; ";
  }
  for (const auto& record : found.records)
    if (!one.truth.records.contains(record.first) && !covers(report.uncertain, record.first))
      return "record " + std::to_string(record.first) + " is back; ";
  return unless(found.offsets.end >= one.truth.offsets.end || may_be_shorter, "offsets are reused");
}

std::string check_salvaged_pins(const Case& one, const State& found, const SalvageReport& report) {
  if (has_true_pins(one, found)) return {};
  for (const auto& [name, offset] : one.truth.pins) {
    const bool is_reader = name == "mailer";
    const auto kept = found.pins.find(name);
    if (kept == found.pins.end()) {
      const bool is_told = is_reader ? one.unnoticed.reader || mentions(report, ".pin", name)
                                     : mentions(report, "PINS", "named pins");
      if (!is_told) return name + " is gone; ";
    } else if (kept->second > offset) {
      if (found.records.lower_bound(offset.value) ==
              found.records.lower_bound(kept->second.value) &&
          kept->second <= found.offsets.end)
        continue;
      return name + " skips records; ";
    } else if (kept->second < offset && !mentions(report, ".pin", name)) {
      return name + " has moved back; ";
    }
  }
  return {};
}

// The older values of a key that compaction has removed do not come back with a truncation.
std::string check_compacted(Log& log, const State& found) {
  constexpr std::uint64_t compacted_end = 24;  // where the active segment began
  if (found.records.empty() || found.records.begin()->first + 1 >= compacted_end) return {};
  const Offset inside{found.records.begin()->first + 1};
  return unless(!log.truncate_suffix(inside), "compacted records were truncated");
}

std::string check_salvage(const Case& one) {
  const Place place(one.files);
  const auto report = salvage(*place.storage);
  if (!report) return report.error().message();
  const auto verified = verify(*place.storage);
  if (!verified || !verified->intact()) return "it is still damaged; ";
  auto log = Log::open(place.storage, one.kind.options(/*is_salvaged=*/true));
  if (!log && one.kind.feature == Feature::replica)
    log = Log::open(place.storage, one.kind.options());
  if (!log) return log.error().message();
  const State found = state_of(*log);
  if (!found.errors.empty()) return found.errors.begin()->second.message();
  std::string faults = check_salvaged_records(one, found, *report);
  faults += check_salvaged_pins(one, found, *report);
  faults += unless(found.values == one.truth.values || mentions(*report, "VALUES", "values"),
                   "wrong values");
  faults += unless(
      found.checkpoint == one.truth.checkpoint || mentions(*report, ".checkpoint", "checkpoint"),
      "a wrong checkpoint");
  if (one.kind.feature == Feature::compaction) faults += check_compacted(*log, found);
  return faults + unless(log->append({.key = bytes("k"), .value = bytes("v")}).has_value(),
                         "it takes no record");
}

void check_case(const Case& one) {
  Options reading = read_only(one.kind.options(/*is_salvaged=*/true));
  const std::string writer = check_open(one, one.kind.options());
  const std::string reader = check_open(one, reading);
  const std::string salvaged = check_salvage(one);
  CAPTURE(writer, reader, salvaged);
  CHECK((writer + reader + salvaged).empty());
}

Unnoticed unnoticed_by(const Harm& harm, const Files& files, const std::string& name, bool closed) {
  const auto segments = segment_names(files);
  return {.reader = harm.apply == nullptr && name.ends_with(".pin"),
          .tail = !closed && harm.takes_end && harm.apply != nullptr && !segments.empty() &&
                  name == segments.back()};
}

TEST_CASE("damaged files: each result is the true state, an error, or in salvage's report",
          "[recovery][salvage]") {
  const Kind& kind = kinds.at(GENERATE(range(std::size_t{0}, kinds.size())));
  const bool closed = GENERATE(true, false);
  CAPTURE(kind.name, closed);
  const Specimen specimen = make_specimen(kind, closed);
  REQUIRE(specimen.truth.errors.empty());
  std::uint64_t cases = 0;
  const auto check = [&](const std::string& file, const Harm& harm, Files files, Unnoticed may) {
    CAPTURE(file, harm.name);
    if (cases++ % sweep_step() == 0) check_case({kind, specimen.truth, std::move(files), may});
  };
  const Harm& deleted = harms.front();
  for (const Harm& harm : harms) {
    check("both manifests", harm, with_harmed_manifests(harm, specimen.files), {});
    for (const auto& file : specimen.files) {
      const std::string& name = file.first;
      const Unnoticed may = unnoticed_by(harm, specimen.files, name, closed);
      Files files = specimen.files;
      if (!do_harm(harm, files, name)) continue;
      check(name, harm, files, may);
      if (&harm == &deleted && !detail::is_manifest_name(name))
        check(name + ", and both manifests are zeroed", harm,
              with_harmed_manifests(harms.at(1), files), may);
    }
  }
}

}  // namespace
}  // namespace varve::test::damaged_logs
