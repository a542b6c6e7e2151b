// varve backup of a running broker or cluster, through a Kafka listener.
#include <algorithm>
#include <utility>

#include "cli/broker_tools.hpp"
#include "cli/terminal.hpp"
#include "connection_flags.hpp"
#include "kafka/wire/backup.hpp"
#include "varve/stream/backup.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

// After a failure it connects again, to the next address.
class KafkaBackupChannel {
 public:
  explicit KafkaBackupChannel(Connection connection) : connection_(std::move(connection)) {}

  Result<std::string> operator()(const std::string& request) {
    if (!client_) {
      auto connected = WireClient::connect(connection_);
      if (!connected.has_value()) return disconnect(connected.error());
      client_ = *std::move(connected);
    }
    auto response = client_->call(wire::VarveBackupRequest{{request}}, 0);
    if (!response) return disconnect(response.error());
    received_bytes_ += response->body.data.size();
    if (response->error == wire::Code::none) return std::move(response->body.data);
    if (response->error == wire::code::cluster_authorization_failed)
      return Error(response->error,
                   "a backup needs an ACL that allows ClusterAction on the cluster");
    const Error refusal(response->error, response->message.value_or(""));
    return response->error == wire::Code::broker_not_available ? disconnect(refusal) : refusal;
  }

  std::uint64_t received_bytes() const { return received_bytes_; }

 private:
  Error disconnect(const Error& cause) {
    client_.reset();
    auto& brokers = connection_.brokers;
    std::rotate(brokers.begin(), brokers.begin() + 1, brokers.end());
    return {stream::Errc::request_timed_out, cause.context()};
  }

  Connection connection_;
  std::unique_ptr<WireClient> client_;
  std::uint64_t received_bytes_ = 0;
};

Exit back_up_running(const CopyCommand& command, const Connection& connection,
                     stream::BackupOptions options) {
  const StopSignals stop;
  KafkaBackupChannel channel(connection);
  const auto report = [&] {
    ProgressLine line("partitions copied");
    if (command.full_speed) options.time_percent = 100;
    options.retry_time = std::max(options.retry_time, connection.timeout);
    options.file_mode = command.file_mode;
    options.progress = [&](std::uint64_t done, std::uint64_t) { line.update(done); };
    options.is_cancelled = [&] { return stop.requested(); };
    options.directory = command.from;
    return stream::backup_through(std::ref(channel), command.to, options);
  }();
  if (report)
    return print_broker_copy(command, report->logs, report->bytes, channel.received_bytes());
  if (stop.requested()) stop.die_of_it();
  const bool is_remote = report.error().code().category() == stream::error_category();
  return is_remote ? fail_request(report.error()) : fail(report.error());
}

// Only a running broker can read its object store.
Exit back_up_stopped(const CopyCommand& command, bool include_archived) {
  const Exit exit = run_backup(command);
  if (exit != Exit::ok || !include_archived ||
      stream::directory_kind(command.to) != stream::DirectoryKind::broker)
    return exit;
  const auto omissions = stream::backup_omissions(command.to);
  if (!omissions) return fail(omissions.error());
  if (omissions->empty()) return exit;
  complain(command.to.string() +
           " is not a complete backup; start the broker and back it up, or accept that with "
           "--exclude-archived");
  return Exit::error;
}

}  // namespace

void on_backup(Command& command, CopyCommand& copy) {
  const ConnectionFlags& flags = ConnectionFlags::add_to(command);
  auto& options = command.state<stream::BackupOptions>();
  const Flag previous =
      command.option("--previous", "DIR", options.previous,
                     "An earlier backup of the running broker; transfer only what it lacks");
  command
      .flag(
          "--link", options.share,
          "Hard-link the unchanged segments of --previous; damage to one backup then affects both")
      .needs(previous);
  auto& excludes_archived = command.state<bool>();
  command.flag("--exclude-archived", excludes_archived,
               "Leave out a broker's records that are only in its object store");
  command.flag("--keep-incomplete", options.keep_incomplete,
               "If the backup of a running broker fails or is stopped, keep TO, so that the same "
               "command continues it");
  command.on_run([&copy, &flags, &options, &excludes_archived] {
    options.include_archived = !excludes_archived;
    if (copy.to.empty() && flags.selects_broker()) {
      std::swap(copy.from, copy.to);
    } else if (copy.to.empty() || !stream::is_broker_running(copy.from)) {
      if (copy.to.empty() || options.previous.empty())
        return back_up_stopped(copy, options.include_archived);
      complain("no broker runs in " + copy.from.string() + "; start it, or leave out --previous");
      return Exit::usage;
    }
    const Result<Connection> connection = flags.resolve();
    if (!connection) return fail_request(connection.error());
    return explaining_outage(
        *connection, [&](const Connection& to) { return back_up_running(copy, to, options); });
  });
}

}  // namespace varve::cli
