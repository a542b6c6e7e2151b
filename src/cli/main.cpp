// The varve command: registers the commands and runs the one on the command line.
#include <csignal>
#include <exception>

#include "client/commands.hpp"
#include "command_line.hpp"
#include "commands.hpp"
#include "exit.hpp"
#include "manual.hpp"
#include "varve/version.hpp"

namespace varve::cli {
namespace {

constexpr const char* footer = R"(Run 'varve COMMAND --help' for the flags of a command.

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

// The help lists the commands in this order.
void add_commands(Command& varve) {
  add_record_commands(varve);
  add_inspection_commands(varve);
  add_maintenance_commands(varve);
  add_pin_commands(varve);
#ifdef VARVE_CLI_TIER
  add_archive_commands(varve);
#else
  varve.add_unavailable_command("archive", "Keep a log's history in an object store",
                                "-DVARVE_WITH_TIER=ON");
#endif
  add_bench_command(varve);
  add_serve_command(varve);
  add_client_commands(varve);
#ifdef VARVE_CLI_RAFT
  add_cluster_commands(varve);
#endif
  add_manual_commands(varve);
}

Exit run_command_line(int argc, char** argv) {
  Command varve("varve", "varve " VARVE_VERSION_STRING, "Write, read and manage commit logs");
  add_commands(varve);
  varve.footer(footer);
  return varve.run(argc, argv);
}

}  // namespace
}  // namespace varve::cli

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);  // write() reports a closed pipe
  try {
    return static_cast<int>(varve::cli::run_command_line(argc, argv));
  } catch (const std::exception& error) {  // out of memory, at worst
    varve::cli::complain(error.what());
    return static_cast<int>(varve::cli::Exit::error);
  }
}
