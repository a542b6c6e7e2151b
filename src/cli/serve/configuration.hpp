// Configuration: everything that `serve` can be told, with the table that sets it.
#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster_settings.hpp"
#include "component.hpp"
#include "security_settings.hpp"
#include "server_log.hpp"
#include "settings.hpp"
#include "topic_declarations.hpp"

namespace varve::cli::serve {

// In order of increasing precedence.
struct Sources {
  struct Flag {
    std::string name{};  // for errors
    std::string key{};
    std::string text{};
  };
  std::filesystem::path file{};            // empty: none
  std::vector<std::string> environment{};  // NAME=VALUE
  std::vector<Flag> flags{};
};

struct Configuration {
  Configuration();
  Configuration(const Configuration&) = delete;  // the table points into it
  Configuration& operator=(const Configuration&) = delete;

  // Call it once. Errors are Errc::invalid_argument.
  Result<void> load(const Sources& sources);

  // The current settings as a configuration file, without passwords.
  std::string to_json() const;

  stream::BrokerOptions broker;
  stream::DeclaredTopics topics;
  std::filesystem::path key_file;
  SecuritySettings security;
  ClusterSettings cluster;
  LogFormat log_format = LogFormat::text;
  LogLevel log_level = LogLevel::info;
  std::vector<std::unique_ptr<Component>> components = make_components();
  Settings settings;
  std::vector<std::string> unknown_variables;
};

}  // namespace varve::cli::serve
