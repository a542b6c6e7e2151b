// What the start of `varve serve` would refuse because of a value is refused when the settings load.
#ifdef VARVE_CLI_SERVE

#include <algorithm>
#include <string>
#include <vector>

#include "cli/serve/configuration.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"
#include "support/reserved_port.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

namespace serve = cli::serve;
using Assignments = std::vector<std::pair<std::string, std::string>>;

// Turns on the part that `key` belongs to and no other, then sets `key`.
serve::Sources sources_with(const std::string& key, const std::string& value,
                            const TempDir& directory) {
  serve::Sources sources{.flags = {{"--kafka", "kafka.listen", "off"}}};
  const auto set = [&](const std::string& name, const std::string& text) {
    sources.flags.push_back({"--set", name, text});
  };
  const std::string section = key.substr(0, key.find('.'));
  if (section == "kafka" || section == "grpc" || section == "http" || section == "json_tcp")
    set(section + ".listen", "127.0.0.1:0");
  if (section == "tier") set("tier.url", "file://" + (directory.path() / "store").string());
  if (section == "cluster") {
    static const ReservedPort port;  // held, so that no other test takes it before a start
    const std::string address = port.address();
    set("cluster.listen", address);
    set("cluster.peers", address);
  }
  set(key, value);
  return sources;
}

bool is_in_this_build([[maybe_unused]] const std::string& key) {
  bool built = true;
#ifndef VARVE_CLI_GRPC
  built = built && !key.starts_with("grpc.");
#endif
#ifndef VARVE_CLI_HTTP
  built = built && !key.starts_with("http.") && !key.starts_with("json_tcp.");
#endif
#ifndef VARVE_CLI_CLUSTER
  built = built && !key.starts_with("cluster.");
#endif
#ifndef VARVE_CLI_TELEMETRY
  built = built && !key.starts_with("metrics.") && !key.starts_with("tracing.");
#endif
  return built;
}

// Starts and stops what `varve serve` would. Returns the error, or nothing.
std::string start_error(const std::string& key, const std::string& value) {
  const TempDir directory;
  serve::Configuration configuration;
  REQUIRE(configuration.load(sources_with(key, value, directory)));
  const auto logger = serve::make_server_logger(serve::LogFormat::text, LogLevel::error);
  configuration.broker.logger = logger;
  auto broker = configuration.cluster.open(directory.path() / "data", configuration.broker);
  if (!broker) return broker.error().message();
  serve::Runtime runtime{*broker, configuration.security.open(*broker).value(), logger, 100};
  std::string error;
  for (const auto& component : configuration.components)
    if (const auto started = component->start(runtime); !started) error = started.error().message();
  std::for_each(configuration.components.rbegin(), configuration.components.rend(),
                [](const auto& component) { component->stop(); });
  return error;
}

// Ascending values on both sides of the likely bounds; none if the setting is not a number.
std::vector<std::string> probes_of(const serve::Setting& setting) {
  const nlohmann::json value = setting.get();
  if (!setting.is_number || value.is_boolean()) return {};
  if (value == "forever" ||
      (value.is_string() &&
       std::string("smhd").find(value.get<std::string>().back()) != std::string::npos))
    return {"0", "1ms", "200ms", "500ms", "1h", "2h", "1d", "2d", "3650d"};
  return {"0",          "1",          "2",          "3",
          "64",         "100",        "1024",       "8192",
          "65536",      "1048576",    "16777216",   "268435456",
          "1073741824", "2147483647", "4294967295", "18446744073709551615"};
}

TEST_CASE("serve ranges: the least and the greatest accepted value of every number start",
          "[serve]") {
  const TempDir directory;
  const serve::Configuration defaults;
  std::size_t numbers = 0;
  for (const serve::Setting& setting : defaults.settings.all()) {
    const std::vector<std::string> probes = probes_of(setting);
    if (probes.empty() || !is_in_this_build(setting.key)) continue;
    ++numbers;
    std::vector<std::string> accepted;
    for (const std::string& value : probes) {
      serve::Configuration configuration;
      const auto loaded = configuration.load(sources_with(setting.key, value, directory));
      if (loaded) accepted.push_back(value);
      if (!loaded) CHECK_THAT(loaded.error().context(), Catch::Contains(setting.key));
    }
    INFO(setting.key);
    REQUIRE_FALSE(accepted.empty());
    for (const std::string& value : {accepted.front(), accepted.back()}) {
      INFO(value);
      CHECK(start_error(setting.key, value).empty());
    }
  }
  CHECK(numbers > 25);
}

TEST_CASE("serve ranges: texts and lists are checked when the settings load", "[serve]") {
  const TempDir directory;
  const std::string long_text(300, 'x');
  for (const auto& [key, value] : Assignments{{"kafka.advertise", "0.0.0.0"},
                                              {"kafka.listen", long_text + ":1"},
                                              {"grpc.advertise", "host"},
                                              {"http.origins", "*"},
                                              {"json_tcp.topic", "a b"},
                                              {"cluster.advertise", "host"},
                                              {"cluster.advertise", std::string(270, 'x') + ":1"},
                                              {"cluster.peers", "a:1,a:1"},
                                              {"cluster.name", ""},
                                              {"cluster.rack", long_text},
                                              {"broker.restore_name", long_text},
                                              {"topics.defaults.cleanup.policy", "never"},
                                              {"topics.defaults.nope", "1"},
                                              {"tracing.service_name", ""},
                                              {"tracing.headers.key", "a\nb"},
                                              {"auth.super_users", "User:"},
                                              {"auth.users.ANONYMOUS", "secret"},
                                              {"auth.users.bob", ""},
                                              {"auth.admin_password", std::string(1025, 'x')}}) {
    if (!is_in_this_build(key)) continue;
    serve::Configuration configuration;
    const auto loaded = configuration.load(sources_with(key, value, directory));
    INFO(key);
    REQUIRE_FALSE(loaded);
    CHECK_THAT(loaded.error().context(), Catch::StartsWith(key + " (from --set)"));
  }
}

std::string load_error(const serve::Sources& sources) {
  serve::Configuration configuration;
  const auto loaded = configuration.load(sources);
  return loaded ? "" : loaded.error().context();
}

TEST_CASE("serve ranges: an error names each setting as it was typed", "[serve]") {
  CHECK(load_error({.flags = {{"--set", "Kafka.request-memory-bytes", "64KiB"}}}) ==
        "Kafka.request-memory-bytes ('64KiB' from --set) must be at least 1 MiB");
  CHECK(load_error({.environment = {"VARVE_TOPICS_DEFAULT_PARTITIONS=200000"}}) ==
        "VARVE_TOPICS_DEFAULT_PARTITIONS ('200000' from the environment) must be 1 to "
        "topics.partitions_max ('100000' by default)");
  const TempDir directory;
  const auto file = directory.path() / "varve.json";
  write_file(file, R"({"broker": {"threads": 2}})");
  CHECK(load_error({file}) == "broker.threads ('2' from " + file.string() + ") must be 3 to 1024");
#ifdef VARVE_CLI_TELEMETRY
  CHECK_THAT(load_error({.flags = {{"--set", "tracing.headers.Authorization: Basic secret", ""}}}),
             Catch::StartsWith("tracing.headers: ") && !Catch::Contains("secret"));
#endif
#ifdef VARVE_CLI_GRPC
  CHECK_THAT(load_error({.environment = {"VARVE_GRPC_LISTEN=0", "VARVE_TLS_CERTIFICATE=c",
                                         "VARVE_TLS_KEY=k", "VARVE_TLS_VERSION_MIN=1.3"}}),
             Catch::StartsWith("VARVE_TLS_VERSION_MIN (from the environment) must be 1.2"));
#endif
}

TEST_CASE("serve ranges: a value that is overridden or unused does not stop the start", "[serve]") {
  const std::string small = "VARVE_KAFKA_REQUEST_MEMORY_BYTES=64KiB";
  CHECK(load_error(
            {.environment = {small}, .flags = {{"--set", "kafka.request_memory_bytes", "1MiB"}}})
            .empty());
  CHECK(load_error(
            {.environment = {small, "VARVE_KAFKA_LISTEN=off", "VARVE_HTTP_REQUEST_BYTES_MAX=1GiB",
                             "VARVE_CLUSTER_ELECTION_TIMEOUT=2d"}})
            .empty());
  CHECK(load_error({.environment = {"VARVE_AUTH_USERS_ADMIN=" + std::string(1025, 'x'),
                                    "VARVE_AUTH_ADMIN_PASSWORD=secret"}})
            .empty());
}

}  // namespace
}  // namespace varve::test

#endif
