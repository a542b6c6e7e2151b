// Named Kafka listeners and the OAuth settings of `varve serve`.
#ifdef VARVE_CLI_SERVE

#include "cli/serve/configuration.hpp"
#include "cli/serve/kafka_settings.hpp"
#include "support/catch.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

Result<std::string> printed_settings(const std::string& file) {
  const TempDir directory;
  write_file(directory.path() / "varve.json", file);
  cli::serve::Configuration configuration;
  const auto loaded = configuration.load({.file = directory.path() / "varve.json"});
  if (!loaded) return loaded.error();
  return configuration.to_json();
}

TEST_CASE("serve listeners: a named one inherits what it does not set", "[serve]") {
  cli::serve::Settings table;
  cli::serve::KafkaSettings settings;
  settings.declare(table);
  REQUIRE(table.apply_variables(
      {"VARVE_KAFKA_LISTENERS_A_LISTEN=1", "VARVE_KAFKA_LISTENERS_A_TLS_CLIENT_CERTIFICATES=none",
       "VARVE_KAFKA_LISTENERS_B_LISTEN=2", "VARVE_KAFKA_LISTENERS_B_PROTOCOL=PLAINTEXT",
       "VARVE_KAFKA_LISTENERS_B_CONNECTIONS_MAX=7", "VARVE_KAFKA_LISTENERS_C_LISTEN=off",
       "VARVE_KAFKA_CONNECTIONS_MAX=9", "VARVE_KAFKA_ADVERTISE=main"}));
  const auth::ListenerSecurity shared{.tls = Tls{"certificate", "key", "authority"},
                                      .client_certificates = ClientCertificates::required,
                                      .mechanisms = {auth::Mechanism::plain}};
  const auto all = settings.listeners(shared).value();
  REQUIRE(all.size() == 3);
  const kafka::ServerOptions& a = all[1].options;
  CHECK((a.listener_name == "a" && a.listen == "127.0.0.1:1" && a.advertise.empty()));
  CHECK((a.security.tls && a.security.mechanisms == shared.mechanisms));
  CHECK(a.security.client_certificates == ClientCertificates::none);
  CHECK(a.limits.connections_max == 9);
  const kafka::ServerOptions& b = all[2].options;
  CHECK((!b.security.tls && b.security.mechanisms.empty() && !b.security.insecure));
  CHECK(b.limits.connections_max == 7);
}

TEST_CASE("serve listeners: they are printed as a valid file", "[serve]") {
  const std::string printed = printed_settings(R"({"kafka": {"listeners": {"out-1": {"listen": 1,
      "auth": {"mechanisms": ["plain"]}, "tls": {"certificate": "c", "key": "k"}}}}})")
                                  .value();
  CHECK(nlohmann::json::parse(printed)["kafka.listeners"].size() == 4);
  CHECK(printed_settings(printed).value() == printed);
}

TEST_CASE("serve listeners: mistakes are refused when the settings load", "[serve]") {
  const std::pair<std::string, std::string> mistakes[] = {
      {R"("a.advertise": "h")", "kafka.listeners.a.listen is missing"},
      {R"("a.lisen": 1)", "NAME.KEY"},
      {R"("a": 1)", "NAME.KEY"},
      {R"("a.listen": [1])", "array"},
      {R"("grpc.listen": 1)", "has that name"},
      {R"("kafka.listen": 1)", "kafka.listen to off"},
      {R"("a.listen": 1, "a.protocol": "ssl")", "tls.certificate"},
      {R"("a.listen": 1, "a.protocol": "sasl_plaintext")", "auth.mechanisms"},
      {R"("a.listen": 1, "a.protocol": "plaintext", "a.auth.mechanisms": "plain")", "sasl_ssl"},
      {R"("a.listen": 1, "a.protocol": "plaintext", "a.tls.certificate": "c")", "protocol ssl"},
      {R"("a.listen": 1, "a.protocol": "plaintext", "a.tls.client_certificates": "required")",
       "protocol ssl"},
      {R"("a.listen": 1, "a.tls.authority": "ca")", "no effect"},
      {R"("a.listen": 1, "a.request_bytes_max": 1)", "kafka.listeners.a.request_bytes_max"}};
  for (const auto& [keys, words] : mistakes)
    CHECK(fails_with(printed_settings(R"({"kafka.listeners": {)" + keys + "}}"),
                     Errc::invalid_argument, {words}));
}

TEST_CASE("serve oauth: named issuers come from files and variables", "[serve]") {
  const std::string printed = printed_settings(R"({"auth.oauth.issuers": {"k-1": {"issuer": "i",
      "jwks_file": "f", "audiences": ["a"], "required_claims": {"x.io": {"Role": ["r"]}}}}})")
                                  .value();
  const auto issuers = nlohmann::json::parse(printed).at("auth.oauth.issuers");
  CHECK(issuers.at("k-1.required_claims").dump() == R"({"x.io.Role":["r"]})");
  CHECK(printed_settings(printed).value() == printed);

  cli::serve::Settings table;
  cli::serve::OAuthSettings settings;
  settings.declare(table);
  REQUIRE(table.apply_variables({"VARVE_AUTH_OAUTH_ISSUERS_A_REQUIRED_CLAIMS_CLIENT_ID=x,y"}));
  CHECK(settings.issuers().at(0).required_claims.at("client_id").size() == 2);
}

TEST_CASE("serve oauth: a rule that applies to no issuer is refused", "[serve]") {
  const std::string named =
      R"({"auth.oauth": {"issuers.a": {"issuer": "i", "jwks_file": "f", "audiences": "a"})";
  REQUIRE(printed_settings(named + "}}").has_value());
  for (const char* rule : {R"("principal_claim": "email")", R"("authority": "ca.pem")",
                           R"("clock_skew": "1s")", R"("refresh_interval": "10s")"})
    CHECK(fails_with(printed_settings(named + ", " + rule + "}}"), Errc::invalid_argument,
                     {"inherit none"}));
}

// Loading the settings reads no URL.
TEST_CASE("serve oauth: an incomplete or unsafe set-up is refused", "[serve]") {
  const std::string with_url = R"("issuer": "i", "audiences": "a", "jwks_url": )";
  const std::pair<std::string, std::string> mistakes[] = {
      {R"("issuer": "i")", "auth.oauth.jwks_url"},
      {R"("jwks_file": "f", "audiences": "a")", "auth.oauth.issuer"},
      {R"("jwks_file": "f", "issuer": "i")", "auth.oauth.audiences"},
      {R"("issuers.a.issuer": "i")", "auth.oauth.issuers.a.jwks_url"},
      {R"("issuers.a.isuer": "i")", "did you mean 'auth.oauth.issuers.a.issuer'"},
      {R"("issuers.a_b.issuer": "i")", "NAME.KEY"},
      {R"("required_claims.scope": [])", "auth.oauth.required_claims.scope"},
      {with_url + R"("", "jwks_file": "f", "jwks_token_file": "t")", "needs jwks_url"},
      {with_url + R"("http://[::1]", "issuers.a": {)" + with_url + R"("http://[::1]"})", "twice"},
      {with_url + R"("keys.json")", "must be a URL"},
      {with_url + R"("https://a:b@issuer.invalid/")", "credentials"},
      {with_url + R"("http://127.0.0.1.invalid/")", "needs https"}};
  for (const auto& [keys, words] : mistakes)
    CHECK(fails_with(printed_settings(R"({"auth.oauth": {)" + keys + "}}"), Errc::invalid_argument,
                     {words}));
}

}  // namespace
}  // namespace varve::test

#endif
