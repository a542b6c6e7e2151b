#include "connection.hpp"

#include <fcntl.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>

#include <fmt/format.h>

#include "cli/parse.hpp"
#include "cli/terminal.hpp"
#include "common/loopback.hpp"
#include "common/text_file.hpp"
#include "diagnosis.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

constexpr std::size_t password_bytes_max = 1024;

bool is_loopback(const BrokerAddress& address) { return common::is_loopback_host(address.host); }

Error unreadable(std::string_view flag, const std::filesystem::path& file) {
  const std::error_code code(errno, std::generic_category());
  return {Errc::invalid_argument,
          fmt::format("{}: cannot read {}: {}", flag, file.string(), code.message())};
}

Result<std::string> first_line_of(const PasswordSource& source) {
  const auto text = common::read_text_file(source.file);
  if (!text)
    return Error(Errc::invalid_argument,
                 fmt::format("{}: {}", source.flag, text.error().context()));
  return text->substr(0, text->find_first_of("\r\n"));
}

// Restores the echo even if the user presses Ctrl-C.
std::string prompt_on(int terminal, const std::string& prompt) {
  const StopSignals stop;
  termios before{};
  ::tcgetattr(terminal, &before);
  termios silent = before;
  silent.c_lflag = (silent.c_lflag & ~static_cast<tcflag_t>(ECHO)) | ECHONL;
  ::tcsetattr(terminal, TCSANOW, &silent);
  std::string typed;
  bool more = ::write(terminal, prompt.data(), prompt.size()) > 0;
  while (more) {
    std::array<pollfd, 2> ready{{{terminal, POLLIN, 0}, {stop.descriptor(), POLLIN, 0}}};
    ::poll(ready.data(), ready.size(), -1);
    char c = 0;
    more = !stop.requested() && ::read(terminal, &c, 1) == 1 && c != '\n';
    if (more) typed += c;
  }
  ::tcsetattr(terminal, TCSANOW, &before);
  if (stop.requested()) stop.die_of_it();
  return typed;
}

Result<std::string> password_from(const PasswordSource& source) {
  if (!source.file.empty()) return first_line_of(source);
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  if (const char* value = std::getenv(source.variable.c_str())) return std::string(value);
  const int terminal = ::open("/dev/tty", O_RDWR | O_CLOEXEC);
  if (terminal < 0)
    return Error(Errc::invalid_argument,
                 fmt::format("there is no terminal to ask for a password; give {} or set {}",
                             source.flag, source.variable));
  std::string prompt;
  append_visible(prompt, source.prompt);
  std::string password = prompt_on(terminal, prompt);
  const bool confirmed = !source.confirm || prompt_on(terminal, "Repeat it: ") == password;
  ::close(terminal);
  if (!confirmed) return Error(Errc::invalid_argument, "the passwords differ; try again");
  return password;
}

}  // namespace

Result<void> complete_connection(Connection& connection) {
  for (const auto& [flag, file] :
       {std::pair{"--tls-ca", connection.tls_ca}, std::pair{"--tls-cert", connection.tls_cert},
        std::pair{"--tls-key", connection.tls_key}}) {
    if (file.empty()) continue;
    if (::access(file.c_str(), R_OK) != 0) return unreadable(flag, file);
    connection.tls = true;
  }
  if (connection.user.empty()) return {};
  if (connection.mechanism == "PLAIN")
    if (auto allowed = connection.check_may_send_secret(); !allowed) return allowed;
  Result<std::string> password =
      read_password({connection.password_file, "--password-file", "VARVE_PASSWORD",
                     fmt::format("Password of {}: ", connection.user)});
  if (!password) return password.error();
  connection.password = *std::move(password);
  return {};
}

std::string BrokerAddress::text() const {
  return (host.find(':') == std::string::npos ? host : '[' + host + ']') + ':' + port;
}

std::string Connection::broker_list() const {
  std::string list;
  for (const BrokerAddress& broker : brokers) list += (list.empty() ? "" : ",") + broker.text();
  return list;
}

Result<void> Connection::check_may_send_secret() const {
  if (tls || insecure || std::all_of(brokers.begin(), brokers.end(), is_loopback)) return {};
  return Error(Errc::invalid_argument,
               "this would send a password unencrypted; add --tls, or --insecure to allow it");
}

Error Connection::unreachable(std::string_view why, detail::Cause cause) const {
  using detail::Cause;
  if (const auto shortage = own_descriptor_shortage())
    return broker_error(fmt::format("cannot connect to {}: {}", broker_list(), *shortage));
  std::string remedy = "check --broker, and whether the broker needs --tls or --user";
  if (cause == Cause::connection_refused)
    remedy = "check --broker, and that 'varve serve' is running";
  else if (cause == Cause::unknown_host)
    remedy = "check the host name in --broker";
  else if (tls)
    remedy = "check --tls-ca, that the broker uses TLS, and whether it needs --tls-cert or --user";
  if (cause == Cause::connection_closed)
    remedy += fmt::format(". If these are right, {}", connection_limit_remedy);
  if (cause == Cause::no_response)
    remedy += ". A broker without free file descriptors does not respond either";
  const Error error = broker_error(fmt::format("cannot connect to {}: {}", broker_list(), why));
  return detail::advised(detail::with_cause(error, cause), "; " + remedy);
}

Error Connection::login_failed(std::string_view cause) const {
  return detail::advised(broker_error(fmt::format("cannot log in as {}: {}", user, cause)),
                         "; check --user, the password and --mechanism");
}

Result<std::string> parse_sasl_mechanism(std::string_view text) {
  std::string word = normalized(text);
  std::erase_if(word, [](char c) { return c == '-' || c == '_'; });
  if (word == "plain") return std::string("PLAIN");
  if (word == "scramsha256") return std::string("SCRAM-SHA-256");
  if (word == "scramsha512") return std::string("SCRAM-SHA-512");
  return bad_value(text, "is not SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN");
}

Result<std::string> read_password(const PasswordSource& source) {
  Result<std::string> password = password_from(source);
  if (password && (password->empty() || password->size() > password_bytes_max ||
                   password->find('\0') != std::string::npos))
    return Error(Errc::invalid_argument,
                 fmt::format("a password must be 1 to {} bytes of UTF-8 text; check {} or {}",
                             password_bytes_max, source.flag, source.variable));
  return password;
}

}  // namespace varve::cli
