// Where a broker is and how to log in: the flags of every client command.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/command_line.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/result.hpp"

namespace varve::cli {

// The Kafka protocol gives a broker no way to say why it closes a connection.
inline constexpr std::string_view connection_limit_remedy =
    "the broker lacks file descriptors or is at a connection limit: see kafka_connection_refused "
    "in its log, and raise its 'ulimit -n' or kafka.connections_max";

struct BrokerAddress {
  std::string host{};  // an IPv6 address has no brackets
  std::string port{};

  std::string text() const;
};

struct Connection {
  std::vector<BrokerAddress> brokers{{"127.0.0.1", "9092"}};
  std::chrono::milliseconds timeout{10'000};
  bool tls = false;
  std::filesystem::path tls_ca{};  // empty: the system's CAs
  std::filesystem::path tls_cert{};
  std::filesystem::path tls_key{};
  std::string user{};  // empty: no SASL
  std::string mechanism = "SCRAM-SHA-256";
  std::filesystem::path password_file{};
  std::string password{};
  bool insecure = false;

  // "HOST:PORT,HOST:PORT".
  std::string broker_list() const;

  // Fails if a secret would cross the network without TLS and without --insecure.
  Result<void> check_may_send_secret() const;

  // What to report if no connection can be made, or if the broker refuses the login.
  Error unreachable(std::string_view why, detail::Cause cause = detail::Cause::unspecified) const;
  Error login_failed(std::string_view cause) const;
};

// Adds the connection flags to `command` and makes `run` its action. `run` gets a connection whose
// files were checked and whose password was read.
void on_connection(Command& command, std::function<Exit(const Connection&)> run);

// Checks the files and reads the password.
Result<void> complete_connection(Connection& connection);

// "PLAIN", "SCRAM-SHA-256" or "SCRAM-SHA-512".
Result<std::string> parse_sasl_mechanism(std::string_view text);

struct PasswordSource {
  std::filesystem::path file{};
  std::string flag{};      // that names the file
  std::string variable{};  // used if there is no file
  std::string prompt{};    // used if there is no variable either
  bool confirm = false;
};

// The first line of the file, the variable, or a line typed on the terminal without echo.
Result<std::string> read_password(const PasswordSource& source);

}  // namespace varve::cli
