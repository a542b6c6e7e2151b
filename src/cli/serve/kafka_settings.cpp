#include "kafka_settings.hpp"

#include <array>

#include "options/checks.hpp"
#include "security_settings.hpp"

namespace varve::cli::serve {
namespace {

constexpr std::string_view named_listeners_prefix = "kafka.listeners.";

void declare_kafka_limits(Settings& settings, const std::string& prefix, kafka::Limits& limits) {
  settings.add_count(prefix + "connections_max", limits.connections_max);
  settings.add_count(prefix + "connections_per_host_max", limits.connections_per_host_max);
  settings.add_size(prefix + "request_bytes_max", limits.request_bytes_max);
  settings.add_size(prefix + "request_memory_bytes", limits.request_memory_bytes);
  settings.add_size(prefix + "response_memory_bytes", limits.response_memory_bytes);
  settings.add_count(prefix + "share_sessions_max", limits.share_sessions_max);
  settings.add_count(prefix + "searches_max", limits.searches_max);
  settings.add_count(prefix + "requests_per_second_max", limits.requests_per_second_max);
  settings.add_size(prefix + "bytes_per_second_max", limits.bytes_per_second_max);
  settings.add_duration(prefix + "login_timeout", limits.login_timeout);
  settings.add_duration(prefix + "transfer_timeout", limits.transfer_timeout);
  settings.add_duration(prefix + "idle_timeout", limits.idle_timeout);
  settings.add_count(prefix + "replication_factor_max", limits.replication_factor_max);
  settings.add_duration(prefix + "session_lifetime_max", limits.session_lifetime_max, {});
}

Result<void> check_listener_name(const std::string& name) {
  constexpr std::array reserved{"cluster", "grpc", "http", "json-tcp", "metrics"};
  const bool is_plain =
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string::npos;
  return check_rules({{is_plain && !name.empty() && name.size() <= 32,
                       "a listener's name has 1 to 32 letters, digits and hyphens"},
                      {std::ranges::find(reserved, name) == reserved.end(),
                       "another listener of the server has that name; choose a different one"}});
}

// The table of one named listener, whose defaults are the settings that it inherits.
class NamedListener {
 public:
  NamedListener(const std::string& name, const kafka::Limits& limits,
                const auth::ListenerSecurity& shared)
      : prefix_(std::string(named_listeners_prefix) + name + "."),
        options_{.security = shared, .limits = limits, .listener_name = name},
        tls_(shared.tls.value_or(Tls{})) {
    settings_.add_address(prefix_ + "listen", options_.listen);
    settings_.add_text(prefix_ + "advertise", options_.advertise);
    settings_.add_choice(prefix_ + "protocol", protocol_,
                         {{"auto", Protocol::automatic},
                          {"plaintext", Protocol::plaintext},
                          {"ssl", Protocol::ssl},
                          {"sasl_plaintext", Protocol::sasl_plaintext},
                          {"sasl_ssl", Protocol::sasl_ssl}});
    declare_listener_security(settings_, prefix_, options_.security, tls_, mechanisms_);
    declare_kafka_limits(settings_, prefix_, options_.limits);
  }
  NamedListener(const NamedListener&) = delete;  // the table points into it
  NamedListener& operator=(const NamedListener&) = delete;

  // A variable does not tell '.' from '_', so neither does this.
  const Setting* find(std::string_view field) const {
    const auto fold = [](char c) { return c == '.' || c == '-' ? '_' : c; };
    for (const Setting& setting : settings_.all())
      if (std::ranges::equal(setting.key.substr(prefix_.size()), field, {}, fold, fold))
        return &setting;
    return nullptr;
  }

  Result<KafkaSettings::Listener> resolve(const std::map<std::string, Value>& values) {
    const std::string listen = prefix_ + "listen";
    if (!values.contains(listen))
      return Error(Errc::invalid_argument, listen + " is missing; set it to HOST:PORT or off");
    for (const auto& [key, value] : values)
      if (auto applied = settings_.apply(key, value); !applied) return applied.error();
    if (options_.listen.empty()) return KafkaSettings::Listener{options_};
    if (auto resolved = resolve_security(values); !resolved)
      return Error(Errc::invalid_argument,
                   prefix_.substr(0, prefix_.size() - 1) + ": " + resolved.error().context());
    if (auto checked = settings_.explain(prefix_, kafka::check_options(options_)); !checked)
      return checked.error();
    return KafkaSettings::Listener{options_, listen};
  }

 private:
  enum class Protocol : std::uint8_t { automatic, plaintext, ssl, sasl_plaintext, sasl_ssl };

  Result<void> resolve_security(const std::map<std::string, Value>& values) {
    const auto is_own = [&](const char* key) { return values.contains(prefix_ + key); };
    auth::ListenerSecurity& security = options_.security;
    const bool needs_tls = protocol_ == Protocol::ssl || protocol_ == Protocol::sasl_ssl;
    const bool needs_sasl =
        protocol_ == Protocol::sasl_plaintext || protocol_ == Protocol::sasl_ssl;
    const bool drops_sasl = protocol_ != Protocol::automatic && !needs_sasl;
    if (drops_sasl) security.mechanisms.clear();
    if (mechanisms_) security.mechanisms = *mechanisms_;
    if (drops_sasl || mechanisms_) security.allow_anonymous = security.mechanisms.empty();
    if (protocol_ != Protocol::automatic && !needs_tls) {
      if ((is_own("tls.certificate") && !tls_.certificate.empty()) ||
          (is_own("tls.client_certificates") &&
           security.client_certificates != ClientCertificates::none))
        return Error(Errc::invalid_argument,
                     "its tls.* settings need the protocol ssl or sasl_ssl");
      tls_ = {};
      security.client_certificates = ClientCertificates::none;
    }
    if (security.client_certificates == ClientCertificates::none && !is_own("tls.authority"))
      tls_.authority.clear();
    if (auto resolved = resolve_tls(security, tls_); !resolved) return resolved;
    return check_rules(
        {{!needs_tls || security.tls, "its protocol needs tls.certificate and tls.key"},
         {!needs_sasl || !security.mechanisms.empty(), "its protocol needs auth.mechanisms"},
         {!drops_sasl || security.mechanisms.empty(),
          "auth.mechanisms needs the protocol sasl_ssl or sasl_plaintext"}});
  }

  const std::string prefix_;
  kafka::ServerOptions options_;
  Tls tls_;
  std::optional<std::vector<auth::Mechanism>> mechanisms_;
  Protocol protocol_ = Protocol::automatic;
  Settings settings_;
};

}  // namespace

void KafkaSettings::declare(Settings& settings) {
  settings.add_address("kafka.listen", main_.listen)
      .add_flag("--kafka", "HOST:PORT",
                "Serve Kafka clients here (default 127.0.0.1:9092); port 0 picks a free port");
  settings.add_text("kafka.advertise", main_.advertise)
      .add_flag("--advertise", "HOST[:PORT]",
                "The address that Kafka clients are told to use, behind NAT or a port mapping");
  declare_kafka_limits(settings, "kafka.", main_.limits);
  settings.add_count("kafka.quotas_max", main_.limits.quotas_max);
  settings
      .add({"kafka.listeners", [this](const Value& value) { return set_named(value); },
            [this] { return printed_; }, Setting::Shape::map})
      .has_list_entries = true;
}

// The value is checked now, and applied when the inherited settings are final.
Result<void> KafkaSettings::set_named(const Value& value) {
  const std::string path = normalized(value.name);
  const std::string name = path.substr(0, path.find_first_of("._"));
  if (auto checked = check_listener_name(name); !checked) return checked;
  NamedListener trial(name, {}, {});
  const Setting* const setting = trial.find(path.substr(std::min(path.size(), name.size() + 1)));
  if (setting == nullptr)
    return Error(Errc::invalid_argument,
                 "expected kafka.listeners.NAME.KEY, where NAME has no '_' and KEY is listen, "
                 "advertise, protocol, insecure, auth.mechanisms, tls.* or a limit of kafka.*");
  if (value.items && setting->shape != Setting::Shape::list)
    return Error(Errc::invalid_argument, "takes one value, not an array");
  if (auto set = setting->set(value); !set) return set;
  named_[name][setting->key] = value;
  printed_[setting->key.substr(named_listeners_prefix.size())] = setting->get();
  return {};
}

Result<void> KafkaSettings::check(const Settings& settings) const {
  if (!main_.listen.empty()) return settings.explain("kafka.", kafka::check_options(main_));
  if (named_.empty()) return {};
  return settings.explain("kafka.", kafka::check_options({.limits = main_.limits}));
}

Result<std::vector<KafkaSettings::Listener>> KafkaSettings::listeners(
    const auth::ListenerSecurity& shared) const {
  std::vector<Listener> all;
  if (!main_.listen.empty()) {
    if (named_.contains(main_.listener_name))
      return Error(Errc::invalid_argument,
                   "kafka.listeners.kafka has the name of the listener of kafka.listen; choose "
                   "another name, or set kafka.listen to off");
    all.push_back({main_, "--kafka"});
    all.back().options.security = shared;
  }
  for (const auto& [name, values] : named_) {
    auto listener = NamedListener(name, main_.limits, shared).resolve(values);
    if (!listener) return listener.error();
    if (!listener->options.listen.empty()) all.push_back(*std::move(listener));
  }
  return all;
}

}  // namespace varve::cli::serve
