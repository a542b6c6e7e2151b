// `varve serve` as a process, with kcat as its client.
#include <sys/resource.h>

#include <cstdlib>
#include <string>

#include <nlohmann/json.hpp>

#include "command.hpp"
#include "support/certificates.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

#ifndef VARVE_CLI_SERVE

TEST_CASE("serve: a build without the server names the CMake option", "[serve]") {
  const Outcome outcome = run_varve({"serve", "data", "--kafka", "127.0.0.1:0"});
  CHECK(outcome.exit == 2);
  CHECK_THAT(outcome.err, Catch::Contains("-DVARVE_WITH_KAFKA=ON"));
}

#else

class ServeProcess {
 public:
  explicit ServeProcess(const std::filesystem::path& directory, Arguments flags = {})
      : process_(arguments(directory, std::move(flags))) {
    REQUIRE(comes_true([&] { return !event("ready").is_null() || process_.ended(); }));
    INFO(process_.errors());
    REQUIRE_FALSE(process_.ended());
  }

  // The first event of that name, or null. Every complete line must be JSON.
  nlohmann::json event(std::string_view name) const {
    const std::string text = process_.errors();
    for (const std::string& line : lines_of(text.substr(0, text.rfind('\n') + 1)))
      if (auto json = nlohmann::json::parse(line); json.at("event") == name) return json;
    return {};
  }
  std::string address() const { return event("listening").at("address"); }
  std::string log() const { return process_.errors(); }
  int stop(int signal) {
    process_.send(signal);
    return process_.wait();
  }

  // kcat's standard output if it succeeds, and otherwise "failed: " and its errors.
  std::string kcat(const std::string& flags, std::string_view input = "") const {
    const TempDir files;
    write_file(files.path() / "in", input);
    const std::string command = "cd " + files.path().string() + " && timeout 100 kcat -m 60 -b " +
                                address() + " " + flags + " <in >out 2>err";
    if (std::system(command.c_str()) == 0)  // NOLINT(concurrency-mt-unsafe)
      return read_file(files.path() / "out");
    return "failed: " + read_file(files.path() / "err");
  }

 private:
  static Arguments arguments(const std::filesystem::path& directory, Arguments flags) {
    flags.insert(flags.begin(),
                 {"serve", directory, "--kafka", "127.0.0.1:0", "--log-format", "json"});
    return flags;
  }

  RunningVarve process_;
};

TEST_CASE("serve: records survive a stop and a kill", "[serve]") {
  const int signal = GENERATE(SIGTERM, SIGKILL);
  const TempDir directory;
  ServeProcess first(directory.path() / "data");
  CHECK(first.kcat("-P -t orders -X acks=all", "a\nb\n").empty());
  CHECK(first.stop(signal) == (signal == SIGTERM ? 0 : 128 + SIGKILL));
  CHECK(first.event("stopped").is_null() == (signal == SIGKILL));
  const ServeProcess second(directory.path() / "data");
  CHECK(second.kcat("-C -t orders -e -q") == "a\nb\n");
}

TEST_CASE("serve: a start that fails says why", "[serve]") {
  const TempDir directory;
  const std::string other = directory.path() / "other";
  const ServeProcess running(directory.path() / "data");
  const auto fails = [](const Arguments& arguments, int exit, const std::string& words) {
    const Outcome outcome = run_varve(arguments);
    CHECK(outcome.exit == exit);
    CHECK_THAT(outcome.err, Catch::Contains(words));
  };
  fails({"serve", other, "--set", "log.levl=warn"}, 2, "did you mean 'log.level'?");
  fails({"serve", other, "--config", other + ".json"}, 2, "other.json: No such file");
  CHECK_FALSE(std::filesystem::exists(other));
  fails({"serve", directory.path() / "data", "--kafka", "0"}, 5, "stop the process");
  fails({"serve", other, "--kafka", running.address()}, 3, "choose another address with --kafka");
  fails({"serve", other, "--kafka", "0.0.0.0:0"}, 2, "insecure");
  fails({"serve", other, "--kafka", "0", "--set", "topics.defaults.nope=1"}, 2, "nope");
  fails({"serve", other, "--kafka", "0", "--log-format", "json", "--tls-certificate", "no.pem",
         "--tls-key", "no.key"},
        3, R"("event":"failed","error":"No such file or directory: no.pem)");
}

TEST_CASE("serve: the descriptor limit is raised and shared with connections", "[serve]") {
  const TempDir directory;
  rlimit usual{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &usual) == 0);
  const rlimit low{100, usual.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &low) == 0);
  const ServeProcess server(directory.path(), {"--set", "kafka.connections_max=10M"});
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &usual) == 0);
  const rlim_t raised = std::min<rlim_t>(usual.rlim_max, 1 << 20);
  CHECK(server.event("starting").at("descriptor_limit") == raised);
  CHECK(server.event("listening").at("connections_max") == raised / 2);
}

TEST_CASE("serve: a password file creates the first administrator", "[serve]") {
  const TempDir directory;
  const Authority authority;
  const Tls files = authority.issue("IP:127.0.0.1");
  const std::string password_file = directory.path() / "password";
  const Arguments secured{
      "--tls-certificate",     files.certificate, "--tls-key", files.key,
      "--admin-password-file", password_file,     "--set",     "auth.users.bob=builder"};
  const auto login = [&](const std::string& mechanism, const std::string& user,
                         const std::string& password) {
    return " -X security.protocol=sasl_ssl -X ssl.ca.location=" + files.authority.string() +
           " -X sasl.mechanism=" + mechanism + " -X sasl.username=" + user +
           " -X sasl.password=" + password;
  };
  write_file(password_file, "first-secret\n");
  ServeProcess first(directory.path() / "data", secured);
  for (const char* mechanism : {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"})
    CHECK(first.kcat("-P -t t" + login(mechanism, "admin", "first-secret"), "x\n").empty());
  CHECK_THAT(first.kcat("-C -t t -e" + login("PLAIN", "bob", "builder")),
             Catch::Contains("authorization failed"));
  CHECK(first.stop(SIGTERM) == 0);
  CHECK_THAT(first.log(), !Catch::Contains("first-secret") && !Catch::Contains("builder"));

  write_file(password_file, "second-secret");  // as after a lost password
  ServeProcess second(directory.path() / "data", secured);
  CHECK(second.kcat("-C -t t -e -q" + login("SCRAM-SHA-512", "admin", "second-secret")) ==
        "x\nx\nx\n");
  CHECK_THAT(second.kcat("-P -t t" + login("PLAIN", "admin", "first-secret"), "y\n"),
             Catch::Contains("invalid user name or password"));
  CHECK(second.stop(SIGTERM) == 0);

  const ServeProcess third(directory.path() / "data", {"--admin-password-file", password_file});
  CHECK(third.event("audit").at("action") == "delete_credential");
  CHECK(third.event("audit").at("resource") == "bob");
}

#endif

}  // namespace
}  // namespace varve::test
