#include "connection_flags.hpp"

#include <sstream>

#include <fmt/format.h>

#include "broker_status.hpp"
#include "cli/parse.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

Result<BrokerAddress> parse_broker(std::string_view text) {
  std::string rest = normalized(text);
  if (rest.find("://") != std::string::npos)
    return bad_value(text, "is a URL; give HOST:PORT, and --tls for an encrypted connection");
  BrokerAddress address{rest, "9092"};
  const std::size_t colon = rest.rfind(':');
  if (colon != std::string::npos && (rest.find(':') == colon || rest[colon - 1] == ']'))
    address = {rest.substr(0, colon), rest.substr(colon + 1)};
  else if (!rest.empty() && rest.find_first_not_of("0123456789") == std::string::npos)
    address = {"", rest};
  if (address.host.starts_with('[') && address.host.ends_with(']'))
    address.host = address.host.substr(1, address.host.size() - 2);
  if (address.host.empty()) address.host = "127.0.0.1";
  const Result<std::uint64_t> port = parse_count(address.port, 1, 65'535);
  if (!port || rest.empty() || address.host.find_first_of(" /[]") != std::string::npos)
    return bad_value(text, "is not HOST:PORT with a port from 1 to 65535");
  address.port = std::to_string(*port);
  return address;
}

Result<std::vector<BrokerAddress>> parse_brokers(const std::string& text) {
  std::vector<BrokerAddress> brokers;
  std::istringstream list(text + ",");
  for (std::string one; std::getline(list, one, ',');) {
    Result<BrokerAddress> address = parse_broker(one);
    if (!address) return address.error();
    brokers.push_back(*std::move(address));
  }
  return brokers;
}

Result<void> set_connection_value(Connection& connection, const std::string& name,
                                  const std::string& text) {
  const auto store = [](auto& target, const auto& parsed) -> Result<void> {
    if (!parsed.has_value()) return parsed.error();
    target = *parsed;
    return {};
  };
  const auto timeout = duration_between(std::chrono::milliseconds(100), std::chrono::hours(24));
  const Result<std::string> typed = text;
  if (name == "broker") return store(connection.brokers, parse_brokers(text));
  if (name == "timeout") return store(connection.timeout, timeout(text));
  if (name == "tls") return store(connection.tls, parse_bool(text));
  if (name == "tls-ca") return store(connection.tls_ca, typed);
  if (name == "tls-cert") return store(connection.tls_cert, typed);
  if (name == "tls-key") return store(connection.tls_key, typed);
  if (name == "user") return store(connection.user, typed);
  if (name == "password-file") return store(connection.password_file, typed);
  if (name == "mechanism") return store(connection.mechanism, parse_sasl_mechanism(text));
  if (name == "insecure") return store(connection.insecure, parse_bool(text));
  return Error(Errc::invalid_argument, "no such connection flag; remove it from the profile");
}

Profile overlay_profile(Profile top, Profile base) {
  // A saved password belongs to the saved user.
  if (top.contains("user") && top["user"] != base["user"]) base.erase("password-file");
  top.merge(base);
  return top;
}

}  // namespace

Result<Connection> connection_of(const Profile& profile) {
  Connection connection;
  for (const auto& [name, value] : profile)
    if (const Result<void> set = set_connection_value(connection, name, value); !set)
      return Error(Errc::invalid_argument, fmt::format("--{}: {}", name, set.error().context()));
  for (const auto& [flag, needed] :
       {std::pair{"tls-cert", "tls-key"}, std::pair{"tls-key", "tls-cert"},
        std::pair{"password-file", "user"}, std::pair{"mechanism", "user"}})
    if (profile.contains(flag) && !profile.contains(needed))
      return Error(Errc::invalid_argument, fmt::format("--{} requires --{}", flag, needed));
  return connection;
}

const ConnectionFlags& ConnectionFlags::add_to(Command& command) {
  auto& flags = command.state<ConnectionFlags>();
  const auto value = [&flags](const char* name) -> Command::Setter {
    return [&flags, name](const std::string& text) {
      Connection checked;
      flags.given_[name] = text;
      return set_connection_value(checked, name, text);
    };
  };
  command.option("-b,--broker", "HOST:PORT", value("broker"),
                 "Address of a broker, or several with commas (default: VARVE_BROKER, the current "
                 "profile, or 127.0.0.1:9092)");
  command.option(
      "--profile", "NAME", flags.profile_,
      [](const std::string& text) { return Result<std::string>(text); },
      "Take the connection flags that are not given from this saved profile");
  command.option("--timeout", "DURATION", value("timeout"),
                 "How long to wait for the broker (default: 10s)");
  command.flag("--tls", flags.tls_, "Use TLS; implied by the other --tls flags");
  command.option("--tls-ca", "FILE", value("tls-ca"),
                 "CA certificate that signed the broker's (default: the system's CAs)");
  command.option("--tls-cert,--tls-certificate", "FILE", value("tls-cert"),
                 "Client certificate for mutual TLS");
  command.option("--tls-key", "FILE", value("tls-key"), "Private key of the client certificate");
  command.option("--user", "NAME", value("user"), "Log in with SASL as NAME (default: VARVE_USER)");
  command.option("--password-file", "FILE", value("password-file"),
                 "File with the password of --user (default: VARVE_PASSWORD, or a prompt)");
  command.option("--mechanism", "NAME", value("mechanism"),
                 "SCRAM-SHA-256 (default), SCRAM-SHA-512 or PLAIN");
  command.flag("--insecure", flags.insecure_,
               "Allow sending a password to another host without TLS");
  return flags;
}

bool ConnectionFlags::names_broker() const {
  return profile_ || given_.contains("broker") || !environment_value("VARVE_BROKER").empty();
}

bool ConnectionFlags::selects_broker() const {
  if (names_broker() || !environment_value("VARVE_PROFILE").empty()) return true;
  const Result<Profiles> profiles = load_profiles();
  return !profiles || !profiles->current.empty();
}

Result<Profile> ConnectionFlags::over(Profile base, const Profiles& profiles) const {
  if (profile_) {
    Result<Profile> named = profiles.find(*profile_);
    if (!named) return named;
    base = overlay_profile(*std::move(named), std::move(base));
  }
  if (tls_) base["tls"] = "true";
  if (insecure_) base["insecure"] = "true";
  return overlay_profile(given_, std::move(base));
}

Result<Connection> ConnectionFlags::resolve() const {
  // The current profile's credentials must not go to a broker that was named in another way.
  const bool uses_current = !names_broker();
  const Result<Profiles> profiles =
      profile_ || uses_current ? load_profiles() : Result<Profiles>(Profiles());
  if (!profiles) return profiles.error();
  std::string current = environment_value("VARVE_PROFILE");
  if (current.empty()) current = profiles->current;
  Result<Profile> values = Profile();
  if (uses_current && !current.empty()) values = profiles->find(current);
  if (values) values = over(*values, *profiles);
  if (!values) return values.error();
  for (const auto& [name, variable] :
       {std::pair{"broker", "VARVE_BROKER"}, std::pair{"user", "VARVE_USER"}})
    if (const std::string value = environment_value(variable); !value.empty())
      values->emplace(name, value);
  Result<Connection> connection = connection_of(*values);
  if (connection) VARVE_CLI_TRY(complete_connection(*connection));
  return connection;
}

void on_connection(Command& command, std::function<Exit(const Connection&)> run) {
  const ConnectionFlags& flags = ConnectionFlags::add_to(command);
  command.on_run([&flags, run = std::move(run)] {
    const Result<Connection> connection = flags.resolve();
    return connection ? explaining_outage(*connection, run) : fail_request(connection.error());
  });
}

}  // namespace varve::cli
