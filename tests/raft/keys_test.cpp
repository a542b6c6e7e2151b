// Members with wrong, missing or early encryption keys.
#include "raft/script.hpp"
#include "raft/trio.hpp"
#include "support/toy_cipher.hpp"
#include "varve/detail/base/key_sample.hpp"

namespace varve::test {
namespace {

KeySample toy_sample(std::uint8_t key) {
  return {detail::make_key_sample(toy_cipher({key}).get())};
}

void restart_with_keys(Script& script, const ToyKeys& keys) {
  script.options.cipher = toy_cipher(keys, false);
  script.restart();
}

// Replica 2 leads in term 2, and sends a record that key 11 has encrypted.
void receive_encrypted_entry(Script& script) {
  const Record record{.value = bytes("secret")};
  const detail::RecordSize size = detail::measure(record);
  detail::BatchPacker packer;
  packer.pack_stored({&record, 1}, {&size, 1}, size.total, 1000);
  REQUIRE(packer.encrypt(*toy_cipher({11})));
  const EntryBuffer entry({{}, 1, packer.check(), packer.body()});
  script.handle(2, AppendEntries{2, 1, 1, 2, {{2, entry_command, entry.bytes()}}});
  script.finish_storing();
}

void open_with_keys(Machine& machine, const raft::Origin& origin, const ToyKeys& keys) {
  machine.log.reset();
  Options options;
  options.segment_bytes = 1u << 20;
  options.replicator = machine.node->replicator("test", origin);
  options.cipher = toy_cipher(keys);
  machine.log = open_log(machine.directory.path(), options);
}

TEST_CASE("raft: KeySample keeps its encoding", "[raft][keys]") {
  CHECK(text(encode_message(toy_sample(0))) ==
        std::string_view("\x16\x11\0\0\0\0varve key sample", 22));
}

TEST_CASE("raft: a candidate gets no vote from a member that lacks its key", "[raft][keys]") {
  Script script;
  restart_with_keys(script, {11, 31});
  script.handle(2, toy_sample(21));
  script.handle(2, RequestVote{5, 1, 1, true, false});
  CHECK_FALSE(script.last<VoteResult>(2));
  CHECK(script.replica->term() == 1);
  CHECK(script.replica->key_mismatches().at(2).reason == "no toy key 21");

  SECTION("until it has a known key") { script.handle(2, toy_sample(31)); }
  SECTION("until it sends no samples, like release 0.2") { script.pass(600); }
  script.handle(2, RequestVote{5, 1, 1, true, false});
  CHECK(script.last<VoteResult>(2).value().granted);
  CHECK(script.last<KeySample>(2).value().sample == toy_sample(11).sample);
}

TEST_CASE("raft: a candidate asks for no vote without its key sample", "[raft][keys]") {
  Script script;
  restart_with_keys(script, {21});
  script.refuses = [](Bytes message) { return decode_message(message).value().holds<KeySample>(); };
  script.pass(500);
  CHECK_FALSE(script.last<RequestVote>(2));
  script.refuses = nullptr;
  script.pass(500);
  CHECK(script.last<RequestVote>(2));
}

TEST_CASE("raft: a candidate without keys counts no vote of a member that encrypts",
          "[raft][keys]") {
  Script script;
  script.pass(500);
  script.handle(2, toy_sample(11));
  script.handle(2, VoteResult{script.replica->term(), true, 1});
  CHECK(script.last<RequestVote>(2).value().pre_vote);
  script.be_elected();
  CHECK_FALSE(script.last<KeySample>(3));
}

TEST_CASE("raft: a member that cannot read the log helps the others to lead", "[raft][keys]") {
  Script script;
  restart_with_keys(script, GENERATE(ToyKeys{}, ToyKeys{12}));
  receive_encrypted_entry(script);
  CHECK(script.last<AppendResult>(2).value().last_index == 2);

  SECTION("it declines a transfer") {
    script.handle(2, TimeoutNow{2, 2, 2});
    CHECK_FALSE(script.last<RequestVote>(3));
  }
  SECTION("it votes") {
    script.handle(3, toy_sample(11));
    script.handle(3, RequestVote{5, 2, 2, true, false});
    CHECK(script.last<VoteResult>(3).value().granted);
  }
  SECTION("it passes on its entries and the leadership") {
    const std::uint64_t term = script.be_elected();
    CHECK_FALSE(script.last<KeySample>(3));
    script.finish_storing();
    for (int round = 0; round < 3; ++round) {
      script.handle(3, AppendResult{term, 0, script.replica->tail().last_index()});
      script.pass(10);
    }
    CHECK(script.last<TimeoutNow>(3));
  }
}

TEST_CASE("raft: a founder with other keys writes nothing, and recovers", "[raft][keys]") {
  std::vector<Machine> machines(3);
  raft::Origin origin;
  for (Machine& machine : machines) {
    machine.start();
    origin.founders.push_back(machine.address);
  }
  Machine& odd = machines[2];
  open_with_keys(odd, origin, GENERATE(ToyKeys{}, ToyKeys{12}, ToyKeys{21, 11}));
  for (const std::size_t i : {0u, 1u}) open_with_keys(machines[i], origin, {11});
  const auto others_append = [&] {
    CHECK_FALSE(append_text(*odd.log, "odd", {}));
    return append_text(*machines[0].log, "good", {}) || append_text(*machines[1].log, "good", {});
  };
  const auto transfer = [&] {
    (void)raft::Cluster(machines[0].address).transfer("test", odd.address);
  };
  REQUIRE(comes_true(others_append));
  transfer();
  REQUIRE(comes_true(others_append));

  open_with_keys(odd, origin, {11});
  REQUIRE(comes_true([&] {
    transfer();
    return append_text(*odd.log, "good", {}).has_value();
  }));
  for (const std::string& value : read_values(*odd.log, {0})) CHECK(value == "good");
  CHECK(odd.log->key_names().value() == std::vector<CipherKeyName>{{1, 1}});
}

}  // namespace
}  // namespace varve::test
