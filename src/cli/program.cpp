#include "program.hpp"

#include <algorithm>

#include "varve/version.hpp"

namespace varve::cli {
namespace {

constexpr const char* root_footer = R"(Run 'varve COMMAND --help' for the flags of a command.

Values:
  SIZE      4096, 64MiB, 1.5g. K, M, G and KiB, MiB, GiB are powers of 1024; KB, MB, GB of 1000.
  DURATION  500ms, 90s, 1h30m, 7d, 6mo (months of 30 days). A timeout without a unit is seconds.
  TIME      2024-02-29T12:30:00Z, '2024-02-29 13:30 +0100', '2h ago', @1709209800.

A command that can delete prints its plan on standard error, and has --dry-run.

Exit codes:
  0  success
  2  invalid command line
  3  I/O error, or any error not listed here
  4  stored records are damaged or missing (read prints all others; append changes nothing)
  5  the log, broker, named reader or object store is in use by another process
  6  with --detailed-exit-code: the check has found a fault

Examples:
  journalctl -f | varve append logs
  varve read logs --from -10 -f
  varve read logs --from 2024-02-29 --until 2024-03-01 --json | varve append extract --json)";

}  // namespace

const CommandEntry* named_entry(std::span<const CommandEntry> entries, int argc, char** argv) {
  const std::string_view name = argc > 1 ? argv[1] : "";
  const auto found = std::find_if(entries.begin(), entries.end(),
                                  [&](const CommandEntry& entry) { return entry.name == name; });
  return name.empty() || found == entries.end() ? nullptr : &*found;
}

Exit run_entries(std::span<const CommandEntry> entries, int argc, char** argv) {
  Command varve("varve", "varve " VARVE_VERSION_STRING, "Write, read and manage commit logs");
  for (const CommandEntry& entry : entries) entry.add(varve);
  varve.footer(root_footer);
  return varve.run(argc, argv);
}

}  // namespace varve::cli
