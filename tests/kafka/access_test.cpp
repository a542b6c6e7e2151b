// Logins, and the ACL check of every API.
#include <algorithm>
#include <set>

#include "kafka/rig.hpp"
#include "stream/api/service.hpp"
#include "stream/base/outcomes.hpp"

namespace varve::test {
namespace {

using namespace std::string_literals;
using auth::Operation;
using auth::ResourceType;

// "admin" is a super user, and "guest" has no ACLs. Their password is "secret".
struct SecuredRig {
  explicit SecuredRig(kafka::Limits limits = {})
      : access(auth::AccessControl::open(broker, {true, {"admin"}}).value()),
        server(kafka::Server::start(
                   broker, {.listen = "127.0.0.1:0",
                            .security = {.mechanisms = {auth::Mechanism::plain}, .access = access},
                            .limits = limits})
                   .value()) {
    broker.create_topic("x", {.partitions = 2}).value();
    for (const char* user : {"admin", "guest"}) access->set_password(user, "secret").value();
  }

  void allow(Operation operation, ResourceType type, const std::string& name) const {
    const auth::Acl acl{.resource_type = type,
                        .resource_name = name,
                        .principal = "User:guest",
                        .operation = operation};
    access->add_acls({&acl, 1}).value();
  }

  stream::Broker broker = memory_broker();
  std::shared_ptr<auth::AccessControl> access;
  kafka::Server server;
};

Code log_in(KafkaClient& client, const std::string& user, const std::string& password = "secret") {
  REQUIRE(client.call(wire::SaslHandshakeRequest{"PLAIN"}).error == Code::none);
  return client.call(wire::SaslAuthenticateRequest{{'\0' + user + '\0' + password}}).error;
}

bool is_denial(int code) { return code == 29 || code == 30 || code == 31 || code == 53; }

// A request that passes the checks before authorization.
template <class Request>
Request plausible() {
  auto request = filled<Request>();
  if constexpr (std::is_same_v<Request, wire::FetchRequest>) request.session_epoch = -1;
  if constexpr (requires { request.resources; }) request.resources[0].type = 2;
  return request;
}

}  // namespace

TEST_CASE("kafka access: the offsets topic needs its own ACL") {
  SecuredRig rig;
  KafkaClient guest(rig.server);
  REQUIRE(log_in(guest, "guest") == Code::none);
  wire::FetchRequest fetch = fetch_of(0);
  const std::string name = fetch.topics[0].name = "__consumer_offsets";
  const wire::ListOffsetsRequest list{.topics = {{name, {{.timestamp = -1}}}}};
  CHECK(errors_of(guest.call(list)) == std::vector{29});
  rig.allow(Operation::describe, ResourceType::topic, name);
  CHECK(errors_of(guest.call(list)).empty());
  CHECK(errors_of(guest.call(fetch, 12)) == std::vector{29});
  rig.allow(Operation::read, ResourceType::topic, name);
  CHECK(errors_of(guest.call(fetch, 12)).empty());
}

TEST_CASE("kafka access: the diagnosis learns of requests that reach no partition") {
  SecuredRig rig;
  const stream::Outcomes& outcomes = *rig.broker.service()->direct().outcomes();
  KafkaClient client(rig.server);
  SECTION("no login") {
    CHECK(!outcomes.has_refusals());
    client.send(wire::MetadataRequest{});
    CHECK(client.is_disconnected());
  }
  SECTION("a topic that it may write, but not create") {
    rig.allow(Operation::write, ResourceType::topic, "missing");
    REQUIRE(log_in(client, "guest") == Code::none);
    wire::MetadataRequest request;
    request.topics.emplace().emplace_back().name = "missing";
    request.allow_creation = false;
    CHECK(client.call(request).topics.at(0).error != Code::none);
    CHECK(!outcomes.has_refusals());
    request.allow_creation = true;
    CHECK(client.call(request).topics.at(0).error != Code::none);
  }
  SECTION("an append with invalid acks") {
    REQUIRE(log_in(client, "admin") == Code::none);
    CHECK(!outcomes.has_refusals());
    const stream::Buffer batch = batch_of("value");
    CHECK(errors_of(client.call(produce_of(batch, 2, "x"), 9)) == std::vector{21});
  }
  CHECK(outcomes.has_refusals());
}

TEST_CASE("kafka access: every API needs a login and checks ACLs") {
  const std::set<std::string_view> before_login{"ApiVersions", "SaslHandshake", "SaslAuthenticate"};
  // These filter instead of refusing.
  const std::set<std::string_view> listings{"ListGroups", "ListTransactions", "DescribeCluster"};
  SecuredRig rig;
  KafkaClient guest(rig.server);
  KafkaClient admin(rig.server);
  REQUIRE(log_in(guest, "guest") == Code::none);
  REQUIRE(log_in(admin, "admin") == Code::none);
  wire::Requests::for_each([&]<class Request>(std::type_identity<Request>) {
    if (before_login.contains(Request::api.name)) return;
    CAPTURE(Request::api.name);
    const int version = Request::api.name == "Fetch" ? 12 : Request::api.version_max;
    KafkaClient anonymous(rig.server);
    anonymous.send(plausible<Request>(), version);
    CHECK(anonymous.is_disconnected());

    const auto refused = errors_of(guest.call(plausible<Request>(), version));
    CHECK(refused.empty() == listings.contains(Request::api.name));
    CHECK(std::all_of(refused.begin(), refused.end(), is_denial));
    const auto allowed = errors_of(admin.call(plausible<Request>(), version));
    CHECK(std::none_of(allowed.begin(), allowed.end(), is_denial));
  });
}

TEST_CASE("kafka access: a fetch session ends with the right to read") {
  SecuredRig rig;
  KafkaClient guest(rig.server);
  log_in(guest, "guest");
  wire::FetchRequest fetch = fetch_of(0);
  fetch.session_epoch = 0;
  CHECK(guest.call(fetch, 12).session_id == 0);
  rig.allow(Operation::read, ResourceType::topic, "x");
  const std::int32_t id = guest.call(fetch, 12).session_id;
  KafkaClient admin(rig.server);
  log_in(admin, "admin");
  const auth::Acl deny{.resource_type = ResourceType::topic,
                       .resource_name = "x",
                       .principal = "User:guest",
                       .operation = Operation::read,
                       .permission = auth::Permission::deny};
  rig.access->add_acls({&deny, 1}).value();
  admin.call(produce_of(batch_of("secret")));
  const auto response = guest.call(
      wire::FetchRequest{.wait_ms = 30'000, .bytes_min = 1, .session_id = id, .session_epoch = 1},
      12);
  CHECK(errors_of(response) == std::vector{29});
  CHECK((records_of(response).empty() && response.session_id == 0));
}

TEST_CASE("kafka access: listings show only what the client may describe") {
  SecuredRig rig;
  KafkaClient admin(rig.server);
  KafkaClient guest(rig.server);
  log_in(admin, "admin");
  log_in(guest, "guest");
  admin.call(wire::OffsetCommitRequest{.group = "g", .topics = {{"x", {{.offset = 5}}}}});
  admin.call(wire::InitProducerIdRequest{"txn", 60'000});
  const wire::OffsetFetchRequest offsets{.group = "g"};
  const auto visible = [&] {
    return std::vector{guest.call(wire::ListGroupsRequest{}).groups.size(),
                       guest.call(wire::ListTransactionsRequest{}).transactions.size(),
                       guest.call(wire::MetadataRequest{}).topics.size(),
                       guest.call(wire::DescribeTopicPartitionsRequest{}).topics.size(),
                       guest.call(offsets, 7).topics.size()};
  };
  using Counts = std::vector<std::size_t>;
  CHECK(visible() == Counts{0, 0, 0, 0, 0});
  rig.allow(Operation::read, ResourceType::group, "g");
  rig.allow(Operation::write, ResourceType::transactional_id, "txn");
  CHECK(visible() == Counts{1, 1, 0, 0, 0});
  rig.allow(Operation::read, ResourceType::topic, "x");
  CHECK(visible() == Counts{1, 1, 1, 1, 1});
}

TEST_CASE("kafka access: each resource of a request needs its own ACL") {
  SecuredRig rig;
  KafkaClient guest(rig.server);
  log_in(guest, "guest");
  rig.allow(Operation::write, ResourceType::transactional_id, "x");
  CHECK(errors_of(guest.call(filled<wire::AddOffsetsToTxnRequest>())) == std::vector{30});
  CHECK(errors_of(guest.call(filled<wire::TxnOffsetCommitRequest>())) == std::vector{30});
  rig.allow(Operation::all, ResourceType::group, "x");
  CHECK(errors_of(guest.call(filled<wire::TxnOffsetCommitRequest>())) == std::vector{29});
  CHECK(errors_of(guest.call(filled<wire::OffsetCommitRequest>())) == std::vector{29});
  CHECK(errors_of(guest.call(filled<wire::ProduceRequest>())) == std::vector{29});
  CHECK(errors_of(guest.call(wire::InitProducerIdRequest{})) == std::vector{31});

  rig.allow(Operation::write, ResourceType::topic, "x");
  CHECK(errors_of(guest.call(wire::InitProducerIdRequest{})).empty());
  CHECK(errors_of(guest.call(produce_of(batch_of("value")))).empty());
  CHECK(errors_of(guest.call(fetch_of(0), 12)) == std::vector{29});
  const wire::AddPartitionsToTxnRequest add{.transactional_id = "x",
                                            .topics = {{"x", {0}}, {"y", {0}}}};
  CHECK(errors_of(guest.call(add)) == std::vector{55, 29});

  const wire::MetadataRequest first_use{.topics = {{{.name = "y"}}}, .topic_operations = true};
  rig.allow(Operation::describe, ResourceType::topic, "y");
  CHECK(errors_of(guest.call(first_use)) == std::vector{29});
  rig.allow(Operation::create, ResourceType::topic, "y");
  CHECK(guest.call(first_use).topics.at(0).operations == (1 << 5 | 1 << 8));
}

TEST_CASE("kafka access: a login that goes wrong closes the connection") {
  SecuredRig rig;
  KafkaClient client(rig.server);
  SECTION("a wrong password") {
    CHECK(log_in(client, "admin", "wrong") == wire::code::sasl_authentication_failed);
    CHECK(rig.server.statistics().logins_failed == 1);
  }
  SECTION("a wrong password after handshake version 0") {
    client.call(wire::SaslHandshakeRequest{"PLAIN"}, 0);
    client.send_bytes(size_prefix(12) + "\0admin\0wrong"s);
  }
  SECTION("a mechanism that is not enabled") {
    const auto response = client.call(wire::SaslHandshakeRequest{"SCRAM-SHA-256"});
    CHECK(response.error == wire::code::unsupported_sasl_mechanism);
    CHECK(response.mechanisms == std::vector{"PLAIN"s});
  }
  SECTION("no handshake") {
    CHECK(client.call(wire::SaslAuthenticateRequest{}).error == wire::code::illegal_sasl_state);
  }
  SECTION("a second login") {
    log_in(client, "guest");
    CHECK(client.call(wire::SaslHandshakeRequest{"PLAIN"}).error == wire::code::illegal_sasl_state);
  }
  SECTION("a large frame") { client.send_bytes(size_prefix(8193)); }
  CHECK(client.is_disconnected());
}

TEST_CASE("kafka access: requests sent along with a login run only if it succeeds") {
  SecuredRig rig;
  KafkaClient client(rig.server);
  const bool right = GENERATE(false, true);
  const auto batch = batch_of(std::string(20'000, 'a'));
  client.send_bytes(request_frame(wire::SaslHandshakeRequest{"PLAIN"}, 0) + size_prefix(13) +
                    (right ? "\0admin\0secret"s : "\0admin\0Secret"s) +
                    request_frame(produce_of(batch), 11));
  client.receive<wire::SaslHandshakeRequest>(0);
  CHECK(client.receive_frame() == (right ? std::optional(""s) : std::nullopt));
  if (right) CHECK(errors_of(client.receive<wire::ProduceRequest>()).empty());
  CHECK(rig.broker.topics()->at(0).partitions.at(0).end == Offset{right ? 1U : 0U});
}

TEST_CASE("kafka access: a client that does not log in is closed after the deadline") {
  SecuredRig rig({.login_timeout = std::chrono::milliseconds(50)});
  CHECK(KafkaClient(rig.server).is_disconnected());
}

TEST_CASE("kafka access: SCRAM credentials are set, listed and deleted") {
  SecuredRig rig;
  KafkaClient admin(rig.server);
  log_in(admin, "admin");
  const wire::Blob salt{"0123456789abcdef"};
  const wire::Blob hash{std::string(32, 'h')};
  const wire::AlterUserScramCredentialsRequest alter{
      .deletions = {{"guest", 2}, {"missing", 1}, {"twice", 1}},
      .upsertions = {{"new", 1, 8192, salt, hash},
                     {"odd", 9, 8192, salt, hash},
                     {"twice", 1, 8192, salt, hash},
                     {"weak", 1, 10, salt, hash}}};
  CHECK(errors_of(admin.call(alter)) == std::vector{91, 33, 92, 93});

  const auto users =
      admin.call(wire::DescribeUserScramCredentialsRequest{{{{"guest"}, {"new"}, {"weak"}}}}).users;
  REQUIRE(users.size() == 3);
  CHECK(users[0].credentials.size() == 1);
  CHECK(users[1].credentials.at(0).iterations == 8192);
  CHECK(users[2].error == wire::code::resource_not_found);
}

}  // namespace varve::test
