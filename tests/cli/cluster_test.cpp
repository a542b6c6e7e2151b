// varve cluster, asking nodes that run in this process.
#include <algorithm>
#include <string>
#include <utility>

#include <nlohmann/json.hpp>

#include "command.hpp"
#include "log_dir.hpp"
#include "raft/trio.hpp"
#include "support/catch.hpp"
#include "support/certificates.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/memory_storage.hpp"

using namespace varve::test;
using nlohmann::json;

namespace {

// Does it again until it succeeds: leaders change when they like.
void until_done(const Arguments& arguments) {
  Outcome outcome;
  const bool done = comes_true([&] { return (outcome = run_varve(arguments)).exit == ok; });
  INFO(outcome.err);
  REQUIRE(done);
}

Machine& follower_of(Trio& trio) {
  const Machine& leader = trio.leader();
  return trio.members[&leader == &trio.members[0] ? 1 : 0];
}

}  // namespace

TEST_CASE("cli: cluster status is what the leader knows, whoever is asked", "[cli][cluster]") {
  Trio trio;
  trio.append("first");
  for (const Machine& member : trio.members) {
    json status;
    REQUIRE(comes_true([&] {
      status = json_of(run_varve({"cluster", "status", member.address, "test", "--json"}));
      return status["role"] == "leader" &&
             std::all_of(status["members"].begin(), status["members"].end(),
                         [](const json& one) { return one["in_sync"] == true; });
    }));
    CHECK(status["high_watermark"] == 1);
    CHECK(status["epoch"] > 0);
    REQUIRE(status["members"].size() == 3);
    for (const json& one : status["members"]) {
      CHECK(one["votes"] == true);
      CHECK(one["leads"] == (one["address"] == status["leader"]));
      CHECK(one["lag"].is_number());
      CHECK(one["last_contact_seconds"].is_number());
    }
  }
  const Outcome text = run_varve({"cluster", "status", trio.members[0].address, "test"});
  CHECK(text.exit == ok);
  CHECK(text.out.find(trio.members[2].address + " votes") != std::string::npos);
}

TEST_CASE("cli: cluster status says why a replica has failed", "[cli][cluster]") {
  Machine alone;
  alone.start();
  const auto files = std::make_shared<varve::FaultyStorage>(varve::make_memory_storage());
  varve::Options options;
  options.replicator = alone.node->replicator("test", {.founders = {alone.address}});
  varve::Log log = open_log(files, options);
  REQUIRE(comes_true([&] { return append_text(log, "first", {}).has_value(); }));
  files->inject(
      {.ops = {varve::StorageOp::sync}, .error = std::make_error_code(std::errc::io_error)});
  CHECK(!append_text(log, "second", {}));
  Outcome text;
  CHECK(comes_true([&] {
    text = run_varve({"cluster", "status", alone.address, "test"});
    return text.out.find("\nfailed          ") != std::string::npos;
  }));
  CHECK(text.exit != ok);
  const json status = json_of(run_varve({"cluster", "status", alone.address, "test", "--json"}));
  CHECK(status["failure"].is_string());
  CHECK(text.out.find(status["failure"]) != std::string::npos);
}

TEST_CASE("cli: cluster status tells any address in JSON", "[cli][cluster]") {
  Machine alone;
  alone.start();
  const std::string asked = alone.address;
  alone.stop();
  varve::raft::NodeOptions options = patient();
  options.address = "caf\xe9:7400";  // not UTF-8
  alone.start(options);
  alone.open({});
  const json expected = {{"base64", "Y2Fm6To3NDAw"}};
  REQUIRE(comes_true([&] {
    const json status = json_of(run_varve({"cluster", "status", asked, "test", "--json"}));
    return status["leader"] == expected && status["members"][0]["address"] == expected;
  }));
}

TEST_CASE("cli: cluster join takes in who waits for it, transfer and remove do as they say",
          "[cli][cluster]") {
  Trio trio;
  const varve::Offset last = trio.append("first");
  const std::string asked = trio.members[0].address;
  Machine more;
  more.start();
  more.open({.invited = true});
  CHECK(more.log->replication().members.empty());
  until_done({"cluster", "join", asked, "test", more.address});
  REQUIRE(comes_true([&] { return has(more, last); }));
  CHECK(read_values(*more.log, {0}) == std::vector<std::string>{"first"});

  const std::string next = follower_of(trio).address;
  REQUIRE(comes_true([&] {
    run_varve({"cluster", "transfer", asked, "test", next});
    return trio.leader().address == next;
  }));
  until_done({"cluster", "remove", asked, "test", more.address, "--dry-run"});
  CHECK(json_of(run_varve({"cluster", "status", asked, "test", "--json"}))["members"].size() == 4);
  until_done({"cluster", "remove", asked, "test", more.address});
  const json status = json_of(run_varve({"cluster", "status", asked, "test", "--json"}));
  CHECK(status["members"].size() == 3);
  check_complaint(run_varve({"cluster", "remove", asked, "test", more.address}), usage);
}

TEST_CASE("cli: cluster lists and removes named readers", "[cli][cluster]") {
  Machine alone;
  alone.start();
  alone.open({});
  const Arguments status = {"cluster", "status", alone.address, "test"};
  const Arguments remove = {"cluster", "remove-reader", alone.address, "test", "old"};
  {
    const varve::Reader reader = alone.log->open_reader("old").value();
    REQUIRE(append_text(*alone.log, "job", {}));
    check_complaint(run_varve({"cluster", "remove-reader", alone.address, "test", "odl"}), usage);
    CHECK(run_varve(remove).exit == locked);
  }
  until_done({"cluster", "remove-reader", alone.address, "test", "old", "--dry-run"});
  CHECK_THAT(run_varve(status).out, Catch::Contains("\nreader          old at 0, lag 1\n"));
  CHECK(json_of(run_varve({"cluster", "status", alone.address, "test", "--json"}))["readers"] ==
        json::parse(R"([{"name": "old", "offset": 0, "lag": 1}])"));
  CHECK(run_varve(remove).exit == ok);
  CHECK(alone.log->readers().value().empty());
  CHECK_THAT(run_varve(status).out, !Catch::Contains("reader"));
}

TEST_CASE("cli: cluster join refuses who has a log of its own", "[cli][cluster]") {
  Trio trio;
  trio.append("ours");
  Machine other;
  other.start();
  other.open({});
  REQUIRE(comes_true([&] { return append_text(*other.log, "theirs", {}).has_value(); }));
  const Outcome refused =
      run_varve({"cluster", "join", trio.members[0].address, "test", other.address});
  check_complaint(refused, usage);
  CHECK(refused.err.find(other.address) != std::string::npos);
  CHECK(read_values(*other.log, {0}) == std::vector<std::string>{"theirs"});
}

TEST_CASE("cli: cluster recover wants to be told twice", "[cli][cluster]") {
  Trio trio;
  const varve::Offset last = trio.append("first");
  Machine& left = trio.members[1];
  REQUIRE(comes_true([&] { return has(left, last); }));
  const std::string directory = left.directory.path().string();
  check_complaint(run_varve({"cluster", "recover", directory, "--yes"}), locked);
  for (Machine& member : trio.members) member.stop();

  const Outcome asked = run_varve({"cluster", "recover", directory});
  check_complaint(asked, usage);
  CHECK(asked.err.find("lost") != std::string::npos);
  const varve::raft::LastEntry has = varve::raft::last_entry(directory).value();
  CHECK(asked.err.find("epoch " + std::to_string(has.epoch.value) + ", entry " +
                       std::to_string(has.index)) != std::string::npos);
  check_complaint(run_varve({"cluster", "recover", directory, "--yes", "--dry-run"}), ok);
  CHECK(varve::raft::last_entry(directory).value().index == has.index);
  const Outcome recovered = run_varve({"cluster", "recover", directory, "--yes"});
  CHECK(recovered.exit == ok);
  CHECK(recovered.out.empty());
  CHECK_THAT(recovered.err, Catch::Contains("is now the only member"));
  left.start();
  left.open({.founders = trio.founders});
  REQUIRE(comes_true([&] { return append_text(*left.log, "alone", {}).has_value(); }));
  CHECK(read_values(*left.log, {0}) == std::vector<std::string>{"first", "alone"});
}

TEST_CASE("cli: cluster shows the certificate that it is given", "[cli][cluster]") {
  const Authority authority;
  const varve::raft::Tls tls = authority.issue("IP:127.0.0.1");
  Machine member;
  varve::raft::NodeOptions options = patient();
  options.tls = tls;
  member.start(options);
  member.open({});
  const Arguments plain = {"cluster", "status", member.address, "test"};
  check_complaint(run_varve(plain), error);
  Arguments shown = plain;
  for (const auto& [option, file] : {std::pair("--certificate", tls.certificate),
                                     {"--key", tls.key},
                                     {"--authority", tls.authority}})
    shown.insert(shown.end(), {option, file.string()});
  until_done(shown);
}

TEST_CASE("cli: what cluster is told wrong is told back", "[cli][cluster]") {
  Machine member;
  member.start();
  member.open({});
  const std::string asked = member.address;
  check_complaint(run_varve({"cluster", "status", asked, "none"}), usage);
  check_complaint(run_varve({"cluster", "status", asked, "test", "--cluster", "other"}), error);
  check_complaint(run_varve({"cluster", "status", asked, "test", "--key", "key.pem"}), usage);
  check_complaint(run_varve({"cluster", "status", asked, "test", "--certificate", "none.pem",
                             "--key", "none.pem", "--authority", "none.pem"}),
                  error);
  member.stop();
  check_complaint(run_varve({"cluster", "status", asked, "test", "--timeout", "1"}), error);
  const LogDir alone;
  alone.fill(1);
  check_complaint(run_varve({"cluster", "recover", alone.path(), "--yes"}), usage);
  CHECK(alone.open().end_offset() == varve::Offset{1});
}
