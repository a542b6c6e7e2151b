// `varve serve`: reads the configuration, opens a broker and runs its listeners until a signal.
#include <poll.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <deque>
#include <future>
#include <system_error>

#include <fmt/format.h>

#include "../commands.hpp"
#include "../terminal.hpp"
#include "configuration.hpp"
#include "memory_defaults.hpp"
#include "varve/certificates.hpp"
#include "varve/version.hpp"

namespace varve::cli {
namespace serve {
namespace {

constexpr const char* serve_footer =
    R"(Settings come from the file, then from VARVE_* variables, then from flags. The key kafka.listen is
{"kafka": {"listen": ...}} in the file and VARVE_KAFKA_LISTEN in the environment. --print-config
lists every key. SIGTERM or SIGINT stops the server cleanly. SIGHUP reloads its certificates.

Examples:
  varve serve data
  varve serve data --kafka 127.0.0.1:0 --set topics.default_partitions=4
  varve serve data --topic orders:6 --topic users:3:cleanup.policy=compact
  varve serve data --config varve.json --log-format json
  varve serve data --cluster 127.0.0.1:7401 --peers 127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403)";

struct ServeCommand {
  std::filesystem::path directory{};
  bool print_config = false;
  Sources sources{};
  std::deque<std::pair<const Setting*, bool>> switches{};
  Configuration configuration{};
};

// Raises the soft limit to the hard one and returns it.
Result<std::size_t> raise_descriptor_limit() {
  constexpr rlim_t least = 128;
  constexpr rlim_t most = rlim_t{1} << 20;  // Linux's default ceiling
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  const rlimit raised{std::min(limit.rlim_max, most), limit.rlim_max};
  if (raised.rlim_cur > limit.rlim_cur && ::setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  if (limit.rlim_cur >= least) return static_cast<std::size_t>(std::min(limit.rlim_cur, most));
  return Error(
      std::make_error_code(std::errc::too_many_files_open),
      fmt::format("the limit of open files is {}; raise it to at least {} with 'ulimit -n'",
                  limit.rlim_cur, least));
}

void wait_for_signal(const StopSignals& signals, int milliseconds) {
  pollfd signal{signals.descriptor(), POLLIN, 0};
  ::poll(&signal, 1, milliseconds);
}

extern "C" void on_hangup(int /*signal*/) { reload_certificates(); }

// Also under nohup, which only wants the process to survive the signal.
void reload_on_hangup() {
  struct sigaction action {};
  action.sa_handler = on_hangup;
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGHUP, &action, nullptr);
}

// Opening can wait long for an object store or a disk, and cannot be cancelled. It is safe against
// a crash and no client is connected yet, so a signal ends the process instead.
Result<stream::Broker> open_unless_stopped(const std::filesystem::path& directory,
                                           const Configuration& configuration,
                                           const StopSignals& signals) {
  std::future<void> watcher;
  std::promise<void> opening;  // its destruction ends the watcher
  watcher = std::async(std::launch::async, [&, opened = opening.get_future()] {
    while (!signals.requested())
      if (opened.wait_for(std::chrono::milliseconds(100)) == std::future_status::ready) return;
    if (opened.wait_for(std::chrono::seconds(3)) == std::future_status::ready) return;
    report(*configuration.broker.logger, LogLevel::warn, "start_abandoned",
           {{"signal", std::int64_t{signals.signal()}}});
    signals.die_of_it();
  });
  return configuration.cluster.open(directory, configuration.broker, configuration.topics);
}

// Returns once this node can serve, or after a signal. Its listeners already run, for health probes.
Result<void> await_cluster(const Configuration& configuration, const Runtime& runtime,
                           const StopSignals& signals) {
  using Clock = std::chrono::steady_clock;
  auto report_at = Clock::now() + std::chrono::seconds(1);
  for (; !signals.requested(); wait_for_signal(signals, 20)) {
    auto reason = waiting_for(runtime.broker);
    if (!reason.has_value()) return reason.error();
    if (!*reason) {
      auto done = configuration.security.initialize(*runtime.security.access, *runtime.logger);
      if (!done && done.error() == Errc::invalid_argument) return done;
      if (done) {
        done = stream::create_declared_topics(runtime.broker, configuration.topics);
        if (done || !stream::is_retriable(done.error())) return done;
      }
      *reason = done.error().message();
      wait_for_signal(signals, 500);
    }
    if (Clock::now() < report_at) continue;
    report(*runtime.logger, LogLevel::info, "waiting", {{"reason", reason->value_or("")}});
    report_at = Clock::now() + std::chrono::seconds(10);
  }
  return {};
}

Result<void> run_components(Configuration& configuration, stream::Broker& broker,
                            const std::shared_ptr<ServerLogger>& log, std::size_t descriptors,
                            const StopSignals& signals) {
  Logger& logger = *log;
  const bool in_cluster = configuration.cluster.is_on();
  auto security = configuration.security.open(broker, configuration.broker.logger);
  if (!security) return security.error();
  if (!configuration.topics.empty()) stream::expect_declared_topics(broker, configuration.topics);
  const auto declarations = stream::watch_declared_topics(broker, configuration.topics);
  if (!in_cluster) {
    if (auto done = configuration.security.initialize(*security->access, logger); !done)
      return done;
    if (auto done = stream::create_declared_topics(broker, configuration.topics); !done)
      return done;
  }
  Runtime runtime{broker, *std::move(security), configuration.broker.logger, descriptors / 2};
  for (const auto& component : configuration.components)
    if (auto started = component->start(runtime); !started) return started;
  if (runtime.add_metrics) {
    runtime.add_metrics(certificate_metrics);
    runtime.add_metrics([log] { return log->metrics(); });
  }
  if (in_cluster)
    if (auto joined = await_cluster(configuration, runtime, signals); !joined) return joined;
  if (!signals.requested()) report(logger, LogLevel::info, "ready");

  // A node that is removed from its cluster ends with an error.
  for (; !signals.requested(); wait_for_signal(signals, in_cluster ? 500 : -1))
    if (const auto state = waiting_for(broker); !state.has_value()) return state.error();
  report(logger, LogLevel::info, "stopping", {{"signal", std::int64_t{signals.signal()}}});
  return {};
}

Result<void> run_server(const std::filesystem::path& directory, Configuration& configuration,
                        const std::shared_ptr<ServerLogger>& log) {
  Logger& logger = *log;
  tune_allocator(configuration.broker);
  const auto descriptors = raise_descriptor_limit();
  if (!descriptors) return descriptors.error();
  const StopSignals signals;
  report(logger, LogLevel::info, "starting",
         {{"version", VARVE_VERSION_STRING},
          {"directory", directory.native()},
          {"pid", std::int64_t{::getpid()}},
          {"descriptor_limit", static_cast<std::int64_t>(*descriptors)}});
  for (const std::string& name : configuration.unknown_variables)
    report(logger, LogLevel::warn, "unknown_variable", {{"name", name}});

  auto broker = open_unless_stopped(directory, configuration, signals);
  if (!broker) return broker.error();
  Result<void> ran = run_components(configuration, *broker, log, *descriptors, signals);
  hand_over_leadership(*broker);
  std::for_each(configuration.components.rbegin(), configuration.components.rend(),
                [](const auto& component) { component->stop(); });
  Result<void> closed = broker->close();
  if (!ran) return ran;
  if (closed) report(logger, LogLevel::info, "stopped");
  return closed;
}

Exit run_serve(ServeCommand& command) {
  reload_on_hangup();
  for (char** entry = environ; *entry != nullptr; ++entry)
    command.sources.environment.emplace_back(*entry);
  for (const auto& [setting, given] : command.switches)
    if (given) command.sources.flags.push_back({setting->flag, setting->key, "true"});
  Configuration& configuration = command.configuration;
  if (const auto loaded = configuration.load(command.sources); !loaded) {
    complain(loaded.error().context());
    return Exit::usage;
  }
  if (command.print_config) {
    Output output;
    output.lines(configuration.to_json());
    return output.finish(Exit::ok);
  }
  const auto logger = make_server_logger(configuration.log_format, configuration.log_level);
  configuration.broker.logger = logger;
  const Result<void> served = run_server(command.directory, configuration, logger);
  const bool is_written = logger->flush();
  if (served) return Exit::ok;
  const Error& error = served.error();
  // The usual advice for damage is not safe for one node of a cluster.
  const bool has_peers = configuration.cluster.is_on() && error == Errc::corrupt;
  const std::string message = has_peers ? error.message() : explain(error);
  if (configuration.log_format == LogFormat::json) {
    report(*logger, LogLevel::error, "failed", {{"error", message}});
    if (is_written) logger->flush();
  } else if (is_written) {  // otherwise this would block
    complain(message);
  }
  return error == stream::Errc::invalid_config ? Exit::usage : exit_for(error);
}

void add_setting_flags(Command& serve, ServeCommand& command) {
  auto& flags = command.sources.flags;
  for (const Setting& setting : command.configuration.settings.all()) {
    if (setting.flag.empty()) continue;
    if (setting.flag_form.empty()) {
      serve.flag(setting.flag, command.switches.emplace_back(&setting, false).second,
                 setting.flag_help);
      continue;
    }
    const auto record = [&flags, &setting](const std::string& text) {
      flags.push_back({setting.flag, setting.key, text});
      return Result<void>();
    };
    Flag flag = serve.option(setting.flag, setting.flag_form, record, setting.flag_help);
    if (setting.flag_repeats) flag.repeatable();
  }
  const auto record = [&flags](const std::string& text) -> Result<void> {
    const std::size_t equals = text.find('=');
    if (equals == std::string::npos) return Error(Errc::invalid_argument, "expected KEY=VALUE");
    flags.push_back({"--set", text.substr(0, equals), text.substr(equals + 1)});
    return {};
  };
  serve.option("--set", "KEY=VALUE", record, "Set any key; may be repeated").repeatable();
}

}  // namespace
}  // namespace serve

void add_serve_command(Command& varve) {
  Command& serve = varve.add_command("serve", "Run a broker for Kafka clients");
  auto& command = serve.state<serve::ServeCommand>();
  serve.argument("DIR", command.directory, "The broker's directory; created if it is missing");
  serve.option("--config", "FILE", command.sources.file, "Read settings from a JSON file")
      .variable("VARVE_CONFIG");
  serve::add_setting_flags(serve, command);
  serve.flag("--print-config", command.print_config, "Print the resulting settings and exit");
  serve.footer(serve::serve_footer);
  serve.on_run([&command] { return serve::run_serve(command); });
}

}  // namespace varve::cli
