// The settings of `varve serve` and their three sources.
#ifdef VARVE_CLI_SERVE

#include <set>
#include <sstream>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "cli/serve/configuration.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"
#include "support/paths.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

using cli::serve::Configuration;
using cli::serve::Sources;

// The resulting settings by key.
Result<nlohmann::json> configure(std::string_view file, Sources sources = {}) {
  const TempDir directory;
  sources.file = directory.path() / "varve.json";
  write_file(sources.file, file);
  Configuration configuration;
  if (const auto loaded = configuration.load(sources); !loaded) return loaded.error();
  return nlohmann::json::parse(configuration.to_json());
}

bool config_refused(std::string_view file, std::vector<std::string_view> words,
                    Sources sources = {}) {
  return fails_with(configure(file, std::move(sources)), Errc::invalid_argument, std::move(words));
}

TEST_CASE("serve config: flags override variables, which override the file", "[serve]") {
  const auto settings =
      configure(
          R"({"topics": {"default_partitions": 2, "partitions_max": 20}, "broker.threads": 4})",
          {.environment = {"VARVE_TOPICS_PARTITIONS_MAX=30", "VARVE_BROKER_THREADS=5",
                           "VARVE_TOPICS_DEFAULT_PARTITIONS=", "PATH=/bin"},
           .flags = {{"--set", "broker.threads", "7"}}})
          .value();
  CHECK(settings["kafka.listen"] == "127.0.0.1:9092");
  CHECK(settings["topics.default_partitions"] == 2);
  CHECK(settings["topics.partitions_max"] == 30);
  CHECK(settings["broker.threads"] == 7);
  CHECK(configure(settings.dump()).value() == settings);  // --print-config prints a valid file
}

TEST_CASE("serve config: a file is accepted as editors save it", "[serve]") {
  const std::string text =
      "// comment with \"\r\n{ /* a, } */ \"Kafka\": {\"idle-timeout\": \"1h 30m\", # more\r\n"
      "\"request_bytes_max\": \"1.5 MiB\", \"advertise\": \"a//b#,}\\\"\",},\r\n"
      "\"tls\": {\"version_min\": 1.3}, \"log\": {}, \"insecure\": \"yes\", \"groups\": null,\r\n}";
  std::string little_endian = "\xFF\xFE";
  std::string big_endian = "\xFE\xFF";
  for (const char c : text) {
    little_endian += {c, '\0'};
    big_endian += {'\0', c};
  }
  for (const std::string& file : {text, "\xEF\xBB\xBF" + text, little_endian, big_endian}) {
    const auto settings = configure(file).value();
    CHECK(settings["kafka.idle_timeout"] == "90m");
    CHECK(settings["kafka.request_bytes_max"] == "1536KiB");
    CHECK(settings["kafka.advertise"] == "a//b#,}\"");
    CHECK(settings["tls.version_min"] == "1.3");
    CHECK(settings["insecure"] == true);
  }
  CHECK(configure("// nothing yet").value() == configure("{}").value());
}

TEST_CASE("serve config: all sources declare topics", "[serve]") {
  const auto settings =
      configure(R"({"topics": {"declared": ["a:2", "B.c : 3:1: retention.ms = 1h"]}})",
                {.environment = {"VARVE_TOPICS_DECLARED=d, e:2"},
                 .flags = {{"--topic", "topics.declared", "a:cleanup.policy=compact,delete"}}})
          .value();
  CHECK(settings["topics.declared"] == nlohmann::json{"B.c:3:replicas=1:retention.ms=3600000",
                                                      "a:2:cleanup.policy=compact,delete", "d",
                                                      "e:2"});
  CHECK(configure(settings.dump()).value() == settings);
  for (const std::string bad : {":1", "a/b", "a:0", "a:x", "a:1:1:compact", "a:1000000", "a:no=1",
                                "a:retention.ms=6M", "a:retention.ms=1h:3", "__consumer_offsets"}) {
    CAPTURE(bad);
    CHECK(config_refused(R"({"topics.declared": ")" + bad + "\"}", {"topics.declared"}));
  }
}

TEST_CASE("serve config: maps, lists and addresses", "[serve]") {
  const auto settings =
      configure(R"({"topics": {"defaults": {"retention.ms": "7d", "retention.bytes": -1}}})",
                {.environment = {"VARVE_TOPICS_DEFAULTS_SEGMENT_BYTES=1MiB",
                                 "VARVE_AUTH_SUPER_USERS=a, b;User:CN=c,O=d",
                                 "VARVE_AUTH_MECHANISMS=plain,scram-sha-512"}})
          .value();
  CHECK(settings["topics.defaults"] == nlohmann::json{{"retention.ms", "604800000"},
                                                      {"retention.bytes", "-1"},
                                                      {"segment.bytes", "1048576"}});
  CHECK(settings["auth.super_users"] == nlohmann::json{"a", "b", "User:CN=c,O=d"});
  CHECK(settings["auth.mechanisms"].dump() == R"(["PLAIN","SCRAM-SHA-512"])");
  CHECK(settings["auth.acls"] == true);
  const auto listen = [](const char* text) {
    return configure("{}", {.flags = {{"--kafka", "kafka.listen", text}}}).value()["kafka.listen"];
  };
  CHECK(listen("9093") == "127.0.0.1:9093");
  CHECK(listen(":9093") == "0.0.0.0:9093");
  CHECK(listen("[::1]:0") == "[::1]:0");
  CHECK(listen("OFF") == "off");
}

TEST_CASE("serve config: an error names the file, the key and the remedy", "[serve]") {
  CHECK(config_refused(R"({"kafka": {"lisen": 1}})",
                       {"varve.json", "'kafka.lisen'", "'kafka.listen'"}));
  CHECK(config_refused(R"({"default_partitions": 1})", {"'topics.default_partitions'"}));
  CHECK(config_refused(R"({"zzz": {}})", {"unknown setting 'zzz'", "--print-config"}));
  CHECK(config_refused(R"({"zzz": null})", {"unknown setting 'zzz'"}));
  CHECK(config_refused(R"({"kafka": "127.0.0.1:1"})", {"section", "kafka.listen"}));
  CHECK(config_refused(R"({"insecure": true, "insecure": false})", {"twice"}));
  CHECK(config_refused(R"({"insecure": [true]})", {"insecure", "array"}));
  CHECK(config_refused(R"({"insecure": {}})", {"insecure", "object"}));
  CHECK(config_refused(R"({"kafka.idle_timeout": 500})", {"kafka.idle_timeout", "unit"}));
  CHECK(config_refused(R"({"broker.threads": 2})", {"broker.threads", "'2'"}));
  CHECK(config_refused(R"({"kafka.listen": "localhost"})", {"HOST:PORT"}));
  CHECK(config_refused(R"({"log.level": "loud"})", {"debug, info"}));
  CHECK(config_refused(R"({"tls.key": "k"})", {"tls.certificate"}));
  CHECK(config_refused(R"({"tls.authority": "ca"})", {"tls.client_certificates"}));
  CHECK(config_refused("/* a\nb */ {\n\"a\" 1}", {"line 3"}));
  CHECK(config_refused("\r\n", {"is empty"}));
  CHECK(config_refused("[]", {"JSON object"}));
  CHECK(config_refused(std::string((1 << 20) + 1, ' '), {"1 MiB"}));
  std::string nested;
  for (int i = 0; i < 100'000; ++i) nested += R"({"a":)";
  CHECK(config_refused(nested, {"nested"}));
}

TEST_CASE("serve config: a mistyped variable is an error, and others are not", "[serve]") {
  CHECK(config_refused("{}", {"'VARVE_AUTH_ACL'", "'VARVE_AUTH_ACLS'"},
                       {.environment = {"VARVE_AUTH_ACL=true"}}));
  CHECK(config_refused("{}", {"'VARVE_KAFKA_LISTEN'"}, {.environment = {"VARVE_KAFKA=:1"}}));
  CHECK(config_refused("{}", {"VARVE_INSECURE", "'maybe'"},
                       {.environment = {"VARVE_INSECURE=maybe"}}));
  Configuration configuration;
  REQUIRE(configuration.load(
      {.environment = {"VARVE_BROKER=a:1", "VARVE_HOME=/opt", "VARVE_KAFKA_SERVICE_HOST=10.0.0.1",
                       "VARVE_KAFKA_PORT=tcp://10.0.0.1:9092", "VARVE_PROFILE=prod"}}));
  CHECK(configuration.unknown_variables == std::vector<std::string>{"VARVE_HOME"});
}

TEST_CASE("serve config: an admin password turns security on and is never printed", "[serve]") {
  const TempDir directory;
  write_file(directory.path() / "password", "hunter2\r\n");
  write_file(directory.path() / "varve.json",
             R"({"auth": {"admin_password_file": "password", "users": {"bob": "hunter2"}}})");
  Configuration configuration;
  REQUIRE(configuration.load({directory.path() / "varve.json"}));
  const auto settings = nlohmann::json::parse(configuration.to_json());
  CHECK(settings["auth.acls"] == true);
  CHECK(settings["auth.mechanisms"].size() == 3);
  CHECK(settings["auth.super_users"].dump() == R"(["admin"])");
  CHECK_THAT(settings.dump(), !Catch::Contains("hunter2"));
  for (const char* file : {R"({"auth.admin_password": "hunter2)", R"({"auth.users": "hunter2"})",
                           R"({"auth.admin_pasword": "hunter2"})", R"({"a": "hunter2" x})"}) {
    const auto refused = configure(file);
    REQUIRE_FALSE(refused);
    CHECK_THAT(refused.error().message(), !Catch::Contains("hunter2"));
  }
}

TEST_CASE("serve log: text from clients stays inside its field", "[serve]") {
  const std::vector<LogField> fields{
      {"a", "x\ny z=\x1b[2J\xff"}, {"b", "plain"}, {"c", std::int64_t{3}}, {"d", "x\ny"}};
  const LogEvent event{LogLevel::warn, "denied", fields};
  const std::string text = format_event(cli::serve::LogFormat::text, event);
  CHECK(text.starts_with(R"(warn  denied a="x\ny z=\u001b[2J)"));
  CHECK_THAT(text, Catch::Contains(" b=plain c=3 d="));
  CHECK(text.find_first_of("\n\x1b\xff") == std::string::npos);
  const auto json =
      nlohmann::json::parse("{" + format_event(cli::serve::LogFormat::json, event) + "}");
  CHECK(json["d"] == "x\ny");
  CHECK(json["c"] == 3);
}

TEST_CASE("serve config: the manual lists every key, default, variable and flag", "[serve]") {
  std::set<std::string> documented;
  std::istringstream page(read_file(docs_dir / "reference/configuration.md"));
  for (std::string line; std::getline(page, line);)
    if (line.starts_with("| `") && line.find("| `VARVE_") != std::string::npos)
      documented.insert(line.substr(0, line.rfind(" | ")));

  const Configuration configuration;
  for (const cli::serve::Setting& setting : configuration.settings.all()) {
    const bool is_map = setting.shape == cli::serve::Setting::Shape::map;
    const nlohmann::json value = setting.get();
    const std::string text = value.is_string() ? value.get<std::string>() : value.dump();
    const std::string row =
        fmt::format("| `{}{}` | {} | `{}{}`{}", setting.key, is_map ? ".NAME" : "",
                    value.empty() || text.empty() ? "unset" : "`" + text + "`", setting.variable(),
                    is_map ? "_NAME" : "", setting.flag.empty() ? "" : ", `" + setting.flag + "`");
    INFO(row);
    CHECK(documented.erase(row) == 1);
  }
  CHECK(documented == std::set<std::string>{});
}

}  // namespace
}  // namespace varve::test

#endif
