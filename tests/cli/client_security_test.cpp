// varve user and acl, and the TLS and SASL flags, against a real server.
#ifdef VARVE_CLI_CLIENT

#include <string>

#include "cli/client/connection.hpp"
#include "log_dir.hpp"
#include "served.hpp"
#include "support/certificates.hpp"
#include "support/reserved_port.hpp"

using namespace varve::test;
using Catch::Contains;

namespace {

const std::vector<std::string> with_logins{"auth.super_users=admin", "auth.users.admin=secret"};

void log_in_as(Served& broker, const std::string& user, const std::string& password) {
  broker.flags = {"--user", user, "--password-file", broker.write_file("password", password)};
}

}  // namespace

TEST_CASE("cli: both clients log in with every mechanism", "[cli][client]") {
  Served broker(with_logins);
  for (const Arguments& command : {Arguments{"topic", "list"}, Arguments{"user", "list"}}) {
    broker.flags.clear();
    CHECK_THAT(broker.refusal(command), Contains("--user"));
    for (const char* mechanism : {"plain", "scram-sha-256", "SCRAM-SHA-512"}) {
      log_in_as(broker, "admin", "\xEF\xBB\xBFsecret\r\n");
      broker.flags.insert(broker.flags.end(), {"--mechanism", mechanism});
      broker.out(command);
      broker.write_file("password", "mistyped");
      CHECK_THAT(broker.refusal(command),
                 Contains("cannot log in as admin") && !Contains("mistyped"));
    }
  }
}

TEST_CASE("cli: users are created, given a new password and deleted", "[cli][client]") {
  Served broker(with_logins);
  const std::string name = "a=b,c";  // SCRAM escapes these
  log_in_as(broker, "admin", "secret");
  const std::string file = broker.write_file("new", "first\n");
  broker.out({"user", "create", name, "--new-password-file", file});
  CHECK_THAT(broker.refusal({"user", "create", name}), Contains("varve user alter"));
  broker.write_file("new", "second\n");
  broker.out({"user", "alter", name, "--new-password-file", file, "--iterations", "5000"});
  CHECK(broker.objects({"user", "list"})[0] ==
        nlohmann::json{{"user", name},
                       {"mechanisms", {"SCRAM-SHA-256", "SCRAM-SHA-512"}},
                       {"iterations", {5000, 5000}}});
  log_in_as(broker, name, "first");
  CHECK_THAT(broker.refusal({"topic", "list"}), Contains("cannot log in"));
  log_in_as(broker, name, "second");
  broker.out({"topic", "list"});
  CHECK_THAT(broker.refusal({"user", "list"}), Contains("varve acl create"));
  log_in_as(broker, "admin", "secret");
  broker.out({"user", "delete", name});
  CHECK(broker.objects({"user", "list"}).size() == 1);
  CHECK_THAT(broker.refusal({"user", "delete", name}), Contains("does not exist"));
}

TEST_CASE("cli: ACLs are created, enforced, listed and deleted", "[cli][client]") {
  Served broker(with_logins);
  log_in_as(broker, "admin", "secret");
  broker.out({"user", "create", "shop", "--new-password-file", broker.write_file("new", "pw")});
  broker.out({"topic", "create", "shop.orders"});
  broker.out({"topic", "create", "other"});
  CHECK(broker
            .objects({"acl", "create", "--principal", "shop", "--operation", "Read,WRITE",
                      "--topic", "shop.", "--prefix"})
            .size() == 2);
  broker.out({"acl", "create", "--principal", "user:shop", "--operation", "all",
              "--transactional-id", "x", "--deny"});
  CHECK(broker.objects({"acl", "list"}).size() == 3);
  CHECK(broker.objects({"acl", "list", "--topic", "shop.orders"}).size() == 2);
  CHECK(broker.objects({"acl", "list", "--deny"})[0]["resource"] == "transactional-id");
  CHECK_THAT(broker.refusal({"acl", "delete"}, usage), Contains("--all"));
  CHECK_THAT(
      broker.refusal(
          {"acl", "create", "--principal", "a", "--operation", "read", "--topic", "shop.*"}, usage),
      Contains("--prefix"));

  log_in_as(broker, "shop", "pw");
  broker.out({"produce", "shop.orders"}, "a\n");
  CHECK(broker.out({"consume", "shop.orders"}) == "a\n");
  CHECK_THAT(broker.refusal({"produce", "other"}, error, "a\n"), Contains("varve acl create"));
  CHECK_THAT(broker.refusal({"consume", "shop.orders", "-g", "g"}), Contains("varve acl create"));

  log_in_as(broker, "admin", "secret");
  CHECK(broker.objects({"acl", "delete", "--principal", "shop", "--operation", "write"}).size() ==
        1);
  log_in_as(broker, "shop", "pw");
  CHECK_THAT(broker.refusal({"produce", "shop.orders"}, error, "a\n"),
             Contains("varve acl create"));
}

TEST_CASE("cli: both clients verify the broker and present a certificate", "[cli][client]") {
  const Authority ca;
  const Authority other_ca;
  const varve::Tls own = ca.issue("DNS:admin");
  const auto settings = [](const varve::Tls& tls) {
    return std::vector<std::string>{
        "tls.certificate=" + tls.certificate.string(), "tls.key=" + tls.key.string(),
        "tls.authority=" + tls.authority.string(), "tls.client_certificates=required"};
  };
  Served broker(settings(ca.issue("IP:127.0.0.1")));
  Served misnamed(settings(ca.issue("DNS:elsewhere.example")));
  const Arguments mutual{"--tls-ca",      own.authority, "--tls-cert",
                         own.certificate, "--tls-key",   own.key};
  misnamed.flags = mutual;
  for (const Arguments& command : {Arguments{"topic", "list"}, Arguments{"user", "list"}}) {
    broker.flags = mutual;
    broker.out(command);
    CHECK_THAT(misnamed.refusal(command), Contains("certificate verify failed"));
    broker.flags[1] = other_ca.issue("DNS:x").authority;
    CHECK_THAT(broker.refusal(command), Contains("certificate verify failed"));
    broker.flags = {"--tls-ca", own.authority};
    CHECK_THAT(broker.refusal(command), Contains("--tls-cert"));
    broker.flags = {"--tls-ca", "missing.pem"};
    CHECK_THAT(broker.refusal(command, usage), Contains("--tls-ca"));
    broker.flags.clear();
    CHECK_THAT(broker.refusal(command), Contains("--tls"));
  }
}

#ifdef VARVE_CLI_CLUSTER
TEST_CASE("cli: node list tells a fault of TLS from a wrong address", "[cli][client]") {
  const Authority ca;
  const varve::Tls tls = ca.issue("IP:127.0.0.1");
  const ReservedPort port;
  const Served node({"cluster.listen=" + port.address(), "cluster.peers=" + port.address(),
                     "cluster.certificate=" + tls.certificate.string(),
                     "cluster.key=" + tls.key.string(),
                     "cluster.authority=" + tls.authority.string()});
  const auto refusal = [&](const varve::Tls& own) {
    return run_varve({"node", "list", port.address(), "--certificate", own.certificate, "--key",
                      own.key, "--authority", own.authority})
        .err;
  };
  const Authority other_ca;
  const varve::Tls other = other_ca.issue("IP:127.0.0.1");
  const auto is_about_tls = Contains("check --certificate");
  const auto is_about_address = Contains("Kafka address");
  CHECK(refusal(tls).empty());
  CHECK_THAT(refusal(other), is_about_tls && !is_about_address);
  CHECK_THAT(refusal({"missing.pem", tls.key, tls.authority}), !is_about_address);
  CHECK_THAT(run_varve({"node", "list", port.address()}).err, Contains("if the node has TLS"));
  CHECK_THAT(run_varve({"node", "list", node.address()}).err, is_about_address);
}
#endif

TEST_CASE("cli: a password goes to another host only with TLS or --insecure", "[cli][client]") {
  varve::cli::Connection connection;
  CHECK(connection.check_may_send_secret());
  connection.brokers.push_back({"127.0.0.1.example", "9092"});
  CHECK(!connection.check_may_send_secret());
  (GENERATE(true, false) ? connection.tls : connection.insecure) = true;
  CHECK(connection.check_may_send_secret());
}

#endif
