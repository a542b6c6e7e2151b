// A real 'varve serve' for the tests of the client commands.
#pragma once

#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "command.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {

class Served {
 public:
  // Each setting is KEY=VALUE. With cluster.peers it founds a cluster of one node.
  explicit Served(const std::vector<std::string>& settings = {}) : server_(arguments(settings)) {
    const bool ready = comes_true(
        [&] { return server_.errors().find("\"ready\"") != std::string::npos || server_.ended(); });
    INFO(server_.errors());
    REQUIRE((ready && !server_.ended()));
    for (const std::string& line : lines_of(server_.errors())) {
      const auto event = nlohmann::json::parse(line, nullptr, false);
      if (event.is_object() && event.value("listener", "") == "kafka" && event.contains("address"))
        address_ = event["address"];
    }
    REQUIRE(!address_.empty());
  }

  const std::string& address() const { return address_; }
  RunningVarve& process() { return server_; }

  // Flags that are added to every command from now on.
  Arguments flags{};

  Arguments command(Arguments arguments) const {
    arguments.insert(arguments.end(), {"--broker", address_, "--timeout", "60s"});
    arguments.insert(arguments.end(), flags.begin(), flags.end());
    return arguments;
  }

  Outcome run(const Arguments& arguments, std::string_view input = "") const {
    return run_varve(command(arguments), input);
  }

  // The output of a command that must succeed without a warning.
  std::string out(const Arguments& arguments, std::string_view input = "") const {
    const Outcome outcome = run(arguments, input);
    CAPTURE(arguments, outcome.err);
    REQUIRE(outcome.exit == 0);
    CHECK(without_plan(outcome.err).empty());
    return outcome.out;
  }

  // The same with --json, as an array of the printed objects.
  nlohmann::json objects(Arguments arguments) const {
    arguments.emplace_back("--json");
    auto objects = nlohmann::json::array();
    for (const std::string& line : lines_of(out(arguments)))
      objects.push_back(nlohmann::json::parse(line));
    return objects;
  }

  // The message of a command that must fail with `exit`.
  std::string refusal(const Arguments& arguments, int exit = 3, std::string_view input = "") const {
    const Outcome outcome = run(arguments, input);
    CAPTURE(arguments, outcome.err);
    CHECK(outcome.exit == exit);
    return outcome.err;
  }

  std::string write_file(const std::string& name, std::string_view text) const {
    std::ofstream(directory_.path() / name) << text;
    return directory_.path() / name;
  }

 private:
  Arguments arguments(const std::vector<std::string>& settings) const {
    Arguments all{"serve", directory_.path() / "data", "--kafka", "127.0.0.1:0"};
    all.insert(all.end(), {"--log-format", "json", "--set", "groups.initial_rebalance_delay=0"});
    for (const std::string& setting : settings) {
      all.insert(all.end(), {"--set", setting});
      if (!setting.starts_with("cluster.peers=")) continue;
      const std::string address = setting.substr(setting.find('=') + 1);
      REQUIRE(run_varve({"node", "init", directory_.path() / "data", address}).exit == 0);
    }
    return all;
  }

  TempDir directory_;
  RunningVarve server_;
  std::string address_;
};

}  // namespace varve::test
