#include "broker_tools.hpp"

#include <algorithm>
#include <functional>
#include <vector>

#include <fmt/format.h>

#include "common_flags.hpp"
#include "json.hpp"
#include "terminal.hpp"

#ifdef VARVE_CLI_STREAM
#include "varve/stream/backup.hpp"
#include "varve/stream/codec.hpp"
#endif
#ifdef VARVE_CLI_CLUSTER
#include "varve/cluster/restore.hpp"
#endif

namespace varve::cli {

#ifdef VARVE_CLI_STREAM

namespace {

bool is_whole_broker(const std::filesystem::path& directory) {
  return stream::directory_kind(directory) != stream::DirectoryKind::other;
}

auto with_progress_line(const char* doing, const auto& work) {
  ProgressLine line(doing);
  return work([&](std::uint64_t done, std::uint64_t) { line.update(done); });
}

using Omissions = std::vector<stream::BackupOmission>;

Json json_of_omission(const stream::BackupOmission& one) {
  return {{"folder", one.folder},
          {"begin", one.offsets.begin.value},
          {"end", one.offsets.end.value},
          {"certain", one.is_certain}};
}

void print_omissions(const Omissions& all, Output& output) {
  for (const stream::BackupOmission& one : all) {
    output.line(fmt::format("{} {}: the archived offsets [{}, {})",
                            one.is_certain ? "lacks    " : "may lack ", one.folder,
                            one.offsets.begin.value, one.offsets.end.value));
  }
}

void warn_of_omissions(const std::filesystem::path& directory, const Omissions& all) {
  if (all.empty()) return;
  complain(fmt::format(
      "warning: {} {} records of {} tiered partition(s) that are only in the object store, where "
      "retention or a deletion can remove them; a backup of the running broker without "
      "--exclude-archived is complete",
      directory.string(), all.front().is_certain ? "lacks" : "may lack", all.size()));
}

}  // namespace

Exit print_broker_copy(const CopyCommand& command, std::uint64_t logs, std::uint64_t size_bytes,
                       std::optional<std::uint64_t> received_bytes) {
  // A node of a cluster no longer says what its backup lacked.
  const bool is_node = stream::directory_kind(command.to) == stream::DirectoryKind::node;
  const auto omissions = stream::backup_omissions(is_node ? command.from : command.to);
  if (!omissions) return fail(omissions.error());
  Json json{{"logs", logs}, {"bytes", size_bytes}};
  std::string line = fmt::format("{} {} logs, {} bytes", command.to.string(), logs, size_bytes);
  if (received_bytes) {
    json["bytes_received"] = *received_bytes;
    line += fmt::format(" ({} received)", *received_bytes);
  }
  json["lacks"] = Json::array();
  for (const stream::BackupOmission& one : *omissions)
    json["lacks"].push_back(json_of_omission(one));
  Output output;
  output.line(command.json ? json.dump(-1, ' ', false, Json::error_handler_t::replace) : line);
  if (!command.json) print_omissions(*omissions, output);
  const Exit printed = output.finish(Exit::ok);
  warn_of_omissions(command.to, *omissions);
  return printed;
}

std::optional<Exit> copy_if_broker(const CopyCommand& command, CopyPurpose purpose) {
  if (!is_whole_broker(command.from)) return std::nullopt;
  if (command.until)
    return fail({Errc::invalid_argument,
                 "--until is for the backup of one log; a broker is restored whole, because its "
                 "partitions, groups and transactions must agree"});
  const auto report = with_progress_line("logs copied", [&](const Progress& progress) {
    if (purpose == CopyPurpose::backup)
      return stream::backup_stopped_broker(command.from, command.to, progress, command.file_mode);
    return stream::restore_broker(command.from, command.to, progress, command.file_mode);
  });
  return report ? print_broker_copy(command, report->logs, report->bytes) : fail(report.error());
}

std::optional<Exit> verify_if_broker(const LookCommand& command) {
  if (!is_whole_broker(command.directory)) return std::nullopt;
  const auto all = with_progress_line("logs verified",
                                      std::bind_front(stream::verify_broker, command.directory));
  if (!all) return fail(all.error());
  const auto omissions = stream::backup_omissions(command.directory);
  if (!omissions) return fail(omissions.error());
  Output output;
  std::uint64_t records = 0;
  std::uint64_t damaged = 0;
  for (const auto& [folder, report] : *all) {
    records += report.records;
    if (!report.intact()) ++damaged;
    if (command.json) {
      Json json = json_of(report);
      json["folder"] = folder;
      const auto omitted = std::ranges::find(*omissions, folder, &stream::BackupOmission::folder);
      if (omitted != omissions->end()) json["lacks"] = json_of_omission(*omitted);
      output.line(json.dump(-1, ' ', false, Json::error_handler_t::replace));
      continue;
    }
    for (const Damage& one : report.repairable)
      output.line(fmt::format("repair    {}/{}; the next writer repairs it", folder, to_text(one)));
    for (const Damage& one : report.damage)
      output.line("damaged   " + folder + ": " + to_text(one));
    for (const Damage& one : report.torn) output.line("torn      " + folder + ": " + to_text(one));
  }
  if (!command.json) {
    print_omissions(*omissions, output);
    output.line(fmt::format("verified  {} records in {} logs", records, all->size()));
    output.line(damaged == 0 ? "intact" : "not intact");
  }
  const Exit printed = output.finish(Exit::ok);
  warn_of_omissions(command.directory, *omissions);
  if (damaged == 0) return printed;
  const bool is_node = stream::directory_kind(command.directory) == stream::DirectoryKind::node;
  complain(fmt::format("{0} has {1} damaged log(s); {2}, or run 'varve salvage {0}'",
                       command.directory.string(), damaged,
                       is_node ? "let the running node repair them" : "restore a backup"));
  return worse(printed, Exit::corrupt);
}

std::optional<Exit> salvage_if_broker(const SalvageCommand& command) {
  if (!is_whole_broker(command.directory)) return std::nullopt;
  announce_salvage(command);
  if (command.dry_run) return run_verify({command.directory});
  const auto all = with_progress_line("logs verified",
                                      std::bind_front(stream::salvage_broker, command.directory));
  if (!all) return fail(all.error());
  Output output;
  if (all->empty()) output.line("nothing was wrong, nothing was changed");
  for (const auto& [folder, report, advice] : *all) {
    if (!advice.empty()) {
      output.line(fmt::format("unchanged {}: {}", folder, advice));
      continue;
    }
    for (const Damage& lost : report.lost)
      output.line("lost      " + folder + ": " + to_text(lost));
    for (const Damage& one : report.uncertain)
      output.line("uncertain " + folder + ": " + to_text(one));
    for (const std::string& file : report.copies)
      output.line(fmt::format("copied    {}/{}", folder, file));
    output.line(fmt::format("salvaged  {}: {} records kept", folder, report.records_kept));
  }
  return output.finish(Exit::ok);
}

const Codec* varve_partition_codec() { return stream::batch_codec().get(); }

#else

std::optional<Exit> copy_if_broker(const CopyCommand& /*command*/, CopyPurpose /*purpose*/) {
  return std::nullopt;
}
std::optional<Exit> verify_if_broker(const LookCommand& /*command*/) { return std::nullopt; }
std::optional<Exit> salvage_if_broker(const SalvageCommand& /*command*/) { return std::nullopt; }
const Codec* varve_partition_codec() { return nullptr; }

#endif

#ifndef VARVE_CLI_CLIENT  // otherwise in client/remote_backup.cpp
void on_backup(Command& command, CopyCommand& copy) {
  command.on_run([&copy] { return run_backup(copy); });
}
#endif

#ifdef VARVE_CLI_CLUSTER

void on_restore(Command& command, CopyCommand& copy) {
  auto& node = command.state<cluster::Options>();
  const Flag address =
      command.option("--cluster", "HOST:PORT", node.address,
                     "Make TO the first node of a new cluster, with this cluster address");
  command.option("--cluster-name", "NAME", node.name, "Name of that cluster (default: varve)")
      .needs(address);
  command.on_run([&copy, &node] {
    if (node.address.empty()) return run_restore(copy);
    if (copy.file_mode) return fail({Errc::invalid_argument, "--cluster excludes --file-mode"});
    if (copy.until) return fail({Errc::invalid_argument, "--cluster excludes --until"});
    node.listen = node.address;
    const auto report = with_progress_line("logs copied", [&](const Progress& progress) {
      return cluster::restore_cluster(copy.from, copy.to, node, copy.cipher, progress);
    });
    return report ? print_broker_copy(copy, report->logs, report->bytes) : fail(report.error());
  });
}

#else

void on_restore(Command& command, CopyCommand& copy) {
  command.on_run([&copy] { return run_restore(copy); });
}

#endif

}  // namespace varve::cli
