// A log knows its keys, and refuses a writer that has others.
#include "encrypt/test_keys.hpp"
#include "support/checkpoints.hpp"
#include "support/compacted_replica.hpp"
#include "support/log_files.hpp"
#include "support/lost_manifest.hpp"
#include "support/paths.hpp"
#include "support/toy_cipher.hpp"
#include "varve/detail/base/key_names.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

using detail::KeyNames;

Options keyed_by(std::shared_ptr<const Cipher> cipher, Options options = small_options()) {
  options.cipher = std::move(cipher);
  return options;
}

void reopen_with_keys(CompactedReplica& replica, const ToyKeys& keys, bool names_keys = true) {
  replica.log.reset();
  replica.log.emplace(
      open_log(replica.storage, keyed_by(toy_cipher(keys, names_keys), replica.options())));
}

TEST_CASE("keys: a writer needs the key of the checkpoint", "[encrypt]") {
  const bool names_keys = GENERATE(false, true);
  const auto storage = make_memory_storage();
  const auto open = [&](const ToyKeys& keys) {
    return Log::open(storage, keyed_by(toy_cipher(keys, names_keys)));
  };
  {
    Log log = open({11}).value();
    append_text(log, "paid").value();
    log.checkpoint({1}, bytes("state")).value();
  }
  CHECK(fails_with(open({12}), Errc::unsupported_format, {"checkpoint", "key 11"}));
  CHECK(fails_with(open({21}), Errc::unsupported_format, {"checkpoint", "key 11"}));
  open({21, 11}).value().checkpoint({1}, bytes("rotated")).value();
  CHECK(checkpoint_text(open({21}).value()) == "1:rotated");
}

TEST_CASE("keys: an emptied log refuses another secret, and lets its key be dropped", "[encrypt]") {
  auto storage = make_memory_storage();
  {
    Log log = open_log(storage, keyed_by(test_cipher({1}, 1)));
    append_text(log, "expired").value();
    log.truncate_prefix({1}).value();
    if (GENERATE(false, true)) log.snapshot(*(storage = make_memory_storage())).value();
  }
  const encrypt::Key wrong = test_key(1, 9);
  CHECK(fails_with(Log::open(storage, keyed_by(encrypt::make_cipher({&wrong, 1}, 1).value())),
                   Errc::unsupported_format, {"key 1 is not the secret", "check value"}));
  Log log = open_log(storage, keyed_by(test_cipher({2}, 2)));
  append_text(log, "new").value();
  CHECK(log.key_names().value() == test_cipher({1, 2}, 1)->held_key_names());
  CHECK(log.recovery().unknown_files.empty());
}

TEST_CASE("keys: a plain last record does not admit unrelated keys", "[encrypt]") {
  const auto storage = make_memory_storage();
  for (const auto& cipher : {test_cipher({1}, 1), test_cipher({1}, std::nullopt)}) {
    Log log = open_log(storage, keyed_by(cipher));
    append_text(log, "record").value();
  }
  CHECK(fails_with(Log::open(storage, keyed_by(test_cipher({7}, 7))), Errc::unsupported_format,
                   {"key 1 is missing"}));
}

TEST_CASE("keys: a key is listed before its first use, and not earlier", "[encrypt]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  CHECK(open_log(storage, keyed_by(toy_cipher({12}))).key_names().value().empty());
  {
    Log log = open_log(storage, keyed_by(toy_cipher({11})));
    storage->inject({.ops = {StorageOp::open}, .name = "key_"});
    CHECK_FALSE(append_text(log, "refused"));
    CHECK(append_text(log, "stored").value() == Offset{0});
  }
  lose_manifest(*storage);
  REQUIRE(salvage(*storage));
  CHECK(open_log(storage).key_names().value() == KeyNames{{1, 1}});
}

TEST_CASE("keys: no power loss lets a wrong secret follow an acknowledged write", "[encrypt]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::vector<std::shared_ptr<StorageBackend>> disks;
  bool acknowledged = false;
  storage->on_call([&](StorageOp, std::string_view) {
    if (!acknowledged) return;
    disks.push_back(make_memory_storage());
    storage->copy_medium({disks.size(), 0}, *disks.back()).value();
  });
  for (const ToyKeys& keys : {ToyKeys{11}, ToyKeys{21, 11}}) {
    Log log = open_log(storage, keyed_by(toy_cipher(keys), small_log()));
    append_text(log, "record", {}).value();
    acknowledged = keys.size() == 2;
    if (acknowledged) log.truncate_prefix({2}).value();
  }
  REQUIRE(disks.size() > 3);
  for (const auto& disk : disks) {
    CHECK(fails_with(Log::open(disk, keyed_by(toy_cipher({22, 11}))), Errc::unsupported_format));
    CHECK(open_log(disk, keyed_by(toy_cipher({21}))).key_names().value() ==
          KeyNames{{1, 1}, {2, 1}});
  }
}

TEST_CASE("keys: a log of release 0.2 gets the marker of its newest key", "[encrypt]") {
  const auto golden = tests_dir / "encrypt" / "golden";
  const auto storage = memory_with(copy_files(*open_file_storage(golden / "v1", false).value()));
  CHECK(fails_with(Log::open(storage, keyed_by(test_cipher({1}, 1))), Errc::unsupported_format));
  REQUIRE(Log::open(storage, keyed_by(test_cipher({1, 2, 3}, 3))));
  Files markers = copy_files(*storage);
  std::erase_if(markers, [](const auto& file) { return !file.first.starts_with("key"); });
  CHECK((markers == copy_files(*open_file_storage(golden / "keys-v1", false).value())));
}

TEST_CASE("keys: only the exact name is a marker", "[encrypt]") {
  CHECK(detail::parse_key_marker("key_v1_4294967295_0000abcd") == CipherKeyName{~0u, 0xabcd});
  for (const char* name :
       {"key_v1_", "key_v1_1", "key_v1_1_", "key_v1_01_0000abcd", "key_v1_1_abcd",
        "key_v1_4294967296_0000abcd", "key_v1_1_0000abcd~", "key_v2_1_0000abcd"})
    CHECK_FALSE(detail::parse_key_marker(name));
}

TEST_CASE("keys: a replica writes only while it can read its newest data", "[encrypt]") {
  const bool names_keys = GENERATE(false, true);
  const bool by_image = GENERATE(false, true);
  const Record record{bytes("key"), bytes("value")};
  CompactedReplica source;
  CompactedReplica replica;
  const auto copy_record_with = [&](const ToyKeys& keys) {
    reopen_with_keys(source, keys);
    ++source.replicator->epoch.value;
    source.log->append(record).value();
    if (by_image) return replica.install(*source.image());
    const ReplicaEntries sent = source.entries().read(replica.entries().end(), 4096).value();
    return replica.entries().append(sent.entries);
  };
  reopen_with_keys(replica, {21}, names_keys);
  REQUIRE(copy_record_with({11}));
  CHECK(fails_with(replica.entries().key_status(), Errc::unsupported_format, {"key 11"}));
  CHECK(fails_with(replica.log->append(record), Errc::unsupported_format, {"key 11"}));
  CHECK(fails_with(replica.log->checkpoint({0}, bytes("state")), Errc::unsupported_format));
  CHECK(replica.log->key_names().value() == (names_keys ? KeyNames{{1, 1}} : KeyNames()));

  if (by_image || GENERATE(false, true))
    REQUIRE(copy_record_with({21, 11}));
  else
    REQUIRE(replica.entries().truncate(0));
  CHECK(replica.entries().key_status());
}

}  // namespace
}  // namespace varve::test
