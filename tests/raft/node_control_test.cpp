// NodeControl: membership changes and calls between nodes.
#include <algorithm>
#include <cstring>
#include <mutex>

#include "brokers.hpp"
#include "support/certificates.hpp"

namespace varve::test {
namespace {

using raft::Payload;

constexpr std::chrono::milliseconds call_timeout{60'000};

Payload payload_of(std::string_view words) { return {bytes(words).begin(), bytes(words).end()}; }

Result<Payload> call_from(const Host& from, const std::string& to, const Payload& request,
                          std::chrono::milliseconds timeout = call_timeout) {
  return result_of_call<Payload>(
      [&](const auto& done) { from.control->call(to, request, timeout, done); });
}

void echo(const std::string& from, Payload request, const raft::Reply& reply) {
  request.insert(request.end(), bytes(from).begin(), bytes(from).end());
  reply(std::move(request));
}

// Keeps the replies of its requests for later.
struct Postponed {
  raft::CallHandler handler() {
    return [this](const std::string&, const Payload&, raft::Reply reply) {
      const std::lock_guard lock(mutex);
      replies.push_back(std::move(reply));
    };
  }
  std::vector<raft::Reply> take(std::size_t count) {
    REQUIRE(comes_true([&] {
      const std::lock_guard lock(mutex);
      return replies.size() == count;
    }));
    const std::lock_guard lock(mutex);
    return std::exchange(replies, {});
  }

  std::mutex mutex;
  std::vector<raft::Reply> replies;
};

TEST_CASE("control: a leader vouches only for entries that it can compare", "[raft][control]") {
  Host host;
  const raft::Founding founding{.members = {{1, host.address}}};
  const auto restart = [&] {
    host.log.reset();
    host.open(host.control->found("test", founding));
    REQUIRE(comes_true([&] { return host.leads(); }));
    host.log->append({.value = bytes("record")}).value();
    host.barrier().value();
  };
  const auto recall = [&] {
    return result_of_call<raft::Recollection>(
               [&](const auto& done) { host.control->recall("test", "", done); })
        .value();
  };
  const auto may_lack = [&](const raft::Recollection& other) {
    return result_of_call<raft::Confirmation>(
               [&](const auto& done) { host.control->confirmed_status("test", other, done); })
        .value()
        .may_lack_entries;
  };
  restart();
  const raft::Recollection old = recall();
  raft::Recollection foreign = old;
  --foreign.committed.term;
  restart();
  const raft::Recollection recent = recall();
  CHECK_FALSE(may_lack(old));
  CHECK(may_lack(foreign));

  REQUIRE(comes_true([&] {
    host.log->append({.value = bytes("later")}).value();
    host.log->roll().value();
    (void)host.log->truncate_prefix(host.log->end_offset());
    return host.log->start_offset() > Offset{2};
  }));
  CHECK(may_lack(foreign));
  CHECK(may_lack(old));
  CHECK_FALSE(may_lack(recent));
}

TEST_CASE("control: a replica recalls its last committed record after a restart",
          "[raft][control]") {
  Hosts hosts;
  hosts.found();
  Host& follower = hosts.all[1];
  const auto recall = [&] {
    return result_of_call<raft::Recollection>(
               [&](const auto& done) { follower.control->recall("test", "", done); })
        .value()
        .committed;
  };
  const Offset last = hosts.all[0].log->append({.value = bytes("record")}).value();
  follower.log->wait(last, call_timeout).value();
  const raft::EntryId before = recall();

  for (Host& host : hosts.all) host.log.reset();
  follower.open(follower.control->found("test", hosts.founding));
  CHECK(recall().index == before.index);
  CHECK(recall().term == before.term);
}

TEST_CASE("calls: nodes and clients reach the handler, which knows the caller", "[raft][calls]") {
  const Authority authority;
  raft::NodeOptions options = patient();
  if (GENERATE(false, true)) options.tls = authority.issue("IP:127.0.0.1");
  const Host caller(options);
  const Host server(options);
  CHECK(
      fails_with(call_from(caller, server.address, {}), std::errc::resource_unavailable_try_again));
  server.control->serve(echo);
  for (const Host* from : {&caller, &server})
    CHECK(call_from(*from, server.address, payload_of("from ")).value() ==
          payload_of("from " + from->address));
  CHECK(raft::call_node(server.address, payload_of("client"),
                        {.tls = options.tls, .timeout = call_timeout})
            .value() == payload_of("client"));

  Payload large(std::size_t{17} << 20, std::byte{7});
  const Payload reply = call_from(caller, server.address, large).value();
  REQUIRE(reply.size() == large.size() + caller.address.size());
  CHECK(std::memcmp(reply.data(), large.data(), large.size()) == 0);
  CHECK(fails_with(raft::call_node(server.address, large, {.tls = options.tls}),
                   Errc::batch_too_large));
}

TEST_CASE("calls: replies may come late and in any order", "[raft][calls]") {
  Postponed postponed;
  const Host caller;
  Host server;
  server.control->serve(postponed.handler());
  const std::vector<Outcome<Payload>> outcomes(4);
  for (const auto& outcome : outcomes)
    caller.control->call(server.address, {}, call_timeout, outcome.done());
  std::vector<raft::Reply> replies = postponed.take(4);
  replies[1](payload_of("second"));
  CHECK(outcomes[1].get().value() == payload_of("second"));
  CHECK(outcomes[0].calls() == 0);

  CHECK(fails_with(call_from(caller, server.address, {}, std::chrono::milliseconds(20)),
                   Errc::indeterminate));
  postponed.take(1)[0](payload_of("too late"));
  replies[0](payload_of("first"));
  CHECK(outcomes[0].get().value() == payload_of("first"));

  replies[2] = nullptr;
  CHECK(fails_with(outcomes[2].get(), Errc::indeterminate));
  server.stop();
  CHECK(fails_with(outcomes[3].get(), Errc::indeterminate));
  replies[3](payload_of("after the end"));
}

TEST_CASE("calls: a node that stops completes its calls", "[raft][calls]") {
  Postponed postponed;
  Host caller;
  const Host server;
  server.control->serve(postponed.handler());
  const Outcome<Payload> outcome;
  caller.control->call(server.address, {}, call_timeout, outcome.done());
  const auto replies = postponed.take(1);
  caller.stop();
  CHECK(outcome.calls() == 1);
  CHECK(fails_with(outcome.get(), Errc::indeterminate));
}

bool has_trouble(const Host& host, const std::string& peer, raft::PeerTrouble::Kind kind) {
  const auto all = host.control->troubles();
  return std::any_of(all.begin(), all.end(),
                     [&](const auto& one) { return one.peer == peer && one.kind == kind; });
}

TEST_CASE("calls: a request that was never delivered says why", "[raft][calls]") {
  using Kind = raft::PeerTrouble::Kind;
  const Host caller;
  Host foreign(patient({.cluster = "other"}));
  CHECK(fails_with(call_from(caller, "no port", {}), Errc::invalid_argument));
  CHECK(fails_with(call_from(caller, foreign.address, {}), std::errc::permission_denied,
                   {"'other'", "'varve'"}));
  CHECK(fails_with(raft::call_node(foreign.address, {}, {}), std::errc::permission_denied));
  CHECK(has_trouble(caller, foreign.address, Kind::refused_us));
  CHECK(has_trouble(foreign, caller.address, Kind::refused_by_us));

  foreign.stop();
  CHECK(fails_with(call_from(caller, foreign.address, {}), std::errc::connection_refused));
  CHECK(has_trouble(caller, foreign.address, Kind::unreachable));

  const Host repaired(patient({.listen = foreign.address}));
  repaired.control->serve(echo);
  CHECK(call_from(caller, repaired.address, {}));
  CHECK(caller.control->troubles().empty());
}

TEST_CASE("calls: a certificate of another authority is a refusal", "[raft][calls][tls]") {
  const Authority ours;
  const Authority theirs;
  raft::NodeOptions options = patient({.tls = ours.issue("IP:127.0.0.1")});
  const Host server(options);
  options.tls = theirs.issue("IP:127.0.0.1");
  const Host caller(options);
  CHECK(fails_with(call_from(caller, server.address, {}), std::errc::permission_denied));
  CHECK(has_trouble(caller, server.address, raft::PeerTrouble::Kind::refused_us));
}

TEST_CASE("calls: a name is resolved", "[raft][calls]") {
  const Host host;
  const auto resolve = [&](const char* address) {
    return result_of_call<std::vector<std::string>>(
        [&](const auto& done) { host.control->resolve(address, done); });
  };
  const auto found = resolve("localhost:7400").value();
  CHECK(std::count(found.begin(), found.end(), "127.0.0.1:7400") == 1);
  CHECK(fails_with(resolve("localhost"), Errc::invalid_argument));
}

Replication::Member member_at(const Host& leader, const std::string& address) {
  const Replication state = result_of_call<Replication>([&](const auto& done) {
                              leader.control->status("test", done);
                            }).value();
  for (const Replication::Member& member : state.members)
    if (member.address == address) return member;
  return {};
}

TEST_CASE("control: members are added, promoted and removed", "[raft][control]") {
  Hosts hosts;
  hosts.found();
  const Host& leader = hosts.all[0];
  Host fourth(Hosts::without_timeouts());
  const auto add = [&](const Host& at) {
    return result_of_call<void>(
        [&](const auto& done) { at.control->add("test", fourth.address, false, done); });
  };
  const auto remove = [&] {
    return result_of_call<void>(
        [&](const auto& done) { leader.control->remove("test", fourth.address, done); });
  };
  REQUIRE(append_text(*hosts.all[0].log, "x", {}));
  CHECK(fails_with(add(fourth), Errc::closed));
  CHECK(fails_with(add(hosts.all[1]), Errc::not_leader));
  CHECK(fails_with(add(leader), Errc::invalid_argument, {"no log 'test'"}));
  fourth.open(fourth.node->replicator("test", {.invited = true}));
  REQUIRE(add(leader));
  REQUIRE(add(leader));
  CHECK_FALSE(member_at(leader, fourth.address).votes);
  REQUIRE(result_of_call<void>(
      [&](const auto& done) { leader.control->set_role("test", fourth.address, true, done); }));
  CHECK(member_at(leader, fourth.address).votes);
  CHECK(comes_true([&] { return fourth.log->high_watermark() == Offset{1}; }));

  REQUIRE(remove());
  REQUIRE(remove());
  CHECK(member_at(leader, fourth.address).address.empty());
  CHECK(fails_with(add(leader), std::errc::file_exists, {"empty directory"}));
}

TEST_CASE("control: the leader reports lag in records, also beyond its window", "[raft][control]") {
  raft::NodeOptions options = Hosts::without_timeouts();
  options.window_bytes = GENERATE(std::uint64_t{1}, std::uint64_t{1} << 30);
  Hosts hosts(options);
  hosts.found();
  Host& leader = hosts.all[0];
  Host& slow = hosts.all[2];
  const Encoded pair({{"a", "1"}, {"b", "2"}});
  REQUIRE(leader.submit({pair.batch()}, {0}));
  REQUIRE(comes_true([&] { return member_at(leader, slow.address).lag_records == 0u; }));
  slow.log.reset();
  for (std::uint64_t i = 1; i <= 10; ++i) REQUIRE(leader.submit({pair.batch()}, {2 * i}));
  CHECK(member_at(leader, slow.address).lag == 10u);
  CHECK(member_at(leader, slow.address).lag_records == 20u);
}

TEST_CASE("control: invalid initial members are refused", "[raft][control]") {
  const Host host;
  using Members = std::vector<raft::Founding::Member>;
  for (const Members& members :
       {Members{}, Members{{0, host.address}}, Members{{1, host.address, false}},
        Members{{1, "127.0.0.1:1"}}, Members{{1, host.address}, {1, "127.0.0.1:1"}},
        Members{{1, host.address}, {2, host.address}}}) {
    Options options = small_log();
    options.replicator = host.control->found("test", {members});
    CHECK(fails_with(Log::open(make_memory_storage(), options), Errc::invalid_argument,
                     {"initial members"}));
  }
}

}  // namespace
}  // namespace varve::test
