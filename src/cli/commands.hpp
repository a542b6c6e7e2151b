// The subcommands: what each was told, and the functions that do them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "command_line.hpp"
#include "exit.hpp"
#include "parse.hpp"
#include "record_input.hpp"
#include "record_output.hpp"
#include "varve/inspect.hpp"
#include "varve/options.hpp"
#include "writer.hpp"

namespace varve::cli {

// Each of these registers a command or a group of commands; see program.hpp.
void add_configure_command(Command& varve);
void add_pin_commands(Command& varve);
void add_archive_commands(Command& varve);
void add_bench_command(Command& varve);
void add_serve_command(Command& varve);
void add_cluster_commands(Command& varve);

struct AppendCommand {
  std::filesystem::path directory{};
  InputFormat input{};
  Ack ack = Ack::disk;
  std::optional<std::uint32_t> segment_bytes{};
  Compression compression{};
  std::optional<std::uint32_t> file_mode{};
  OpenTimeout open_timeout{};
  std::shared_ptr<const Cipher> cipher{};
  bool encrypt = false;  // also a log that is in plain text so far
};

struct ReadCommand {
  std::filesystem::path directory{};
  Place from = Start{};
  std::optional<Place> until{};
  TimeKind by = TimeKind::timestamp;
  std::optional<std::uint64_t> max{};
  bool follow = false;
  bool newest_first = false;
  bool uncommitted = false;
  std::vector<std::string> wanted_keys{};  // only their latest records
  bool latest = false;                     // those of all keys
  OutputFormat output{};
  bool append_times = false;  // before each line of text
  std::shared_ptr<const Cipher> cipher{};
};

// What info, verify, dump and checkpoint have in common.
struct LookCommand {
  std::filesystem::path directory{};
  bool json = false;
  std::shared_ptr<const Cipher> cipher{};  // info and checkpoint
};

struct TrimCommand {
  std::filesystem::path directory{};
  std::optional<Place> before{};              // not Start or End; either this
  std::optional<std::uint64_t> keep_bytes{};  // or that
  TimeKind by = TimeKind::timestamp;
  bool ignore_pins = false;
  OpenTimeout open_timeout{};
  bool dry_run = false;
  bool json = false;
  std::shared_ptr<const Cipher> cipher{};
};

struct TruncateCommand {
  std::filesystem::path directory{};
  std::optional<Place> from{};  // the first record that goes
  TimeKind by = TimeKind::append_time;
  OpenTimeout open_timeout{};
  bool dry_run = false;
  bool json = false;
  std::shared_ptr<const Cipher> cipher{};
};

struct CompactCommand {
  std::filesystem::path directory{};
  std::optional<std::uint64_t> key_map_bytes{};
  std::optional<std::chrono::milliseconds> delete_retention{};
  std::optional<std::uint32_t> join_bytes{};
  bool all = false;
  OpenTimeout open_timeout{};
  bool dry_run = false;
  bool json = false;
  std::shared_ptr<const Cipher> cipher{};
};

struct StatsCommand {
  std::filesystem::path directory{};
  bool json = false;
  bool prometheus = false;
};

// What backup and restore have in common.
struct CopyCommand {
  std::filesystem::path from{};
  std::filesystem::path to{};
  bool json = false;
  bool full_speed = false;  // backup: as fast as can be
  std::optional<std::uint32_t> file_mode{};
  std::optional<Place> until{};            // restore: the first record that is left out
  TimeKind by = TimeKind::append_time;     // restore
  bool dry_run = false;                    // restore, with `until`
  std::shared_ptr<const Cipher> cipher{};  // restore
};

// Either so many records, or as many as there is time for.
struct BenchCommand {
  std::filesystem::path directory{};  // of which file system is measured
  std::size_t record_bytes = 100;
  std::optional<std::uint64_t> records{};
  std::chrono::milliseconds duration{3000};
  std::size_t threads = 1;
  std::size_t batch = 1;
  Ack ack = Ack::disk;
  bool json = false;
};

// What the commands that ask a node have in common.
struct ClusterCommand {
  std::string address{};  // of any node that has the log
  std::string log{};
  std::string member{};  // an address, too
  std::string reader{};
  std::string cluster = "varve";
  std::filesystem::path certificate{};  // empty, as the others: plain text
  std::filesystem::path key{};
  std::filesystem::path authority{};
  bool insecure = false;
  std::chrono::milliseconds timeout{5000};
  bool json = false;
  bool dry_run = false;  // remove
};

struct RecoverCommand {
  std::filesystem::path directory{};
  bool yes = false;
  bool dry_run = false;
};

struct SalvageCommand {
  std::filesystem::path directory{};
  bool dry_run = false;
  OpenTimeout open_timeout{};
};

Exit run(const AppendCommand& command);
Exit run(const ReadCommand& command);
Exit run_info(const LookCommand& command);
Exit run_verify(const LookCommand& command);
Exit print_verify_report(const VerifyReport& report, bool json);
Exit run_dump(const LookCommand& command);
void announce_salvage(const SalvageCommand& command);
Exit run(const SalvageCommand& command);
Exit run(const TrimCommand& command);
Exit run(const TruncateCommand& command);
Exit run_checkpoint(const LookCommand& command);
Exit run(const CompactCommand& command);
Exit run(const StatsCommand& command);
Exit run(const BenchCommand& command);
Exit run_backup(const CopyCommand& command);
Exit run_restore(const CopyCommand& command);

// Where varve::raft is built.
Exit run_cluster_status(const ClusterCommand& command);
Exit run_cluster_join(const ClusterCommand& command);
Exit run_cluster_remove(const ClusterCommand& command);
Exit run_cluster_remove_reader(const ClusterCommand& command);
Exit run_cluster_transfer(const ClusterCommand& command);
Exit run(const RecoverCommand& command);

}  // namespace varve::cli
