// Log::key_usage and Log::retire_key.
#include <string>
#include <thread>
#include <vector>

#include "support/checkpoints.hpp"
#include "support/compacted_replica.hpp"
#include "support/run_codec.hpp"
#include "support/storage_files.hpp"
#include "support/toy_cipher.hpp"

namespace varve::test::retiring {
namespace {

using Usages = std::vector<KeyUsage>;

Options keyed(const ToyKeys& keys, Options options = small_log()) {
  options.cipher = toy_cipher(keys);
  return options;
}

// Offsets [0, 100) and a checkpoint use key 1.
struct OldLog {
  OldLog() {
    Log log = open_log(disk, keyed({10}));
    append_until(log, 100);
    log.checkpoint({5}, bytes(std::string(70'000, 's')), {.keep_from = Offset{3}}).value();
    REQUIRE(log.segments().size() > 1);
    values = read_values(log, {3});
    state = checkpoint_text(log);
  }

  void require_retired(const std::shared_ptr<StorageBackend>& storage) const {
    REQUIRE(verify(*storage).value().intact());
    const Log log = open_log(storage, keyed({20}));
    REQUIRE(log.key_usage().value() == Usages{{{2, 0}, 100, {{0}, {100}}, true}});
    REQUIRE(log.start_offset() == Offset{3});
    REQUIRE(read_values(log, {3}) == values);
    REQUIRE(checkpoint_text(log) == state);
    for (const auto& [name, content] : copy_files(*storage))
      for (const char plain : {'.', 's'})
        REQUIRE(text(content).find(std::string(100, static_cast<char>(plain ^ 10))) ==
                std::string::npos);
  }

  std::shared_ptr<FaultyStorage> disk = std::make_shared<FaultyStorage>(make_memory_storage());
  std::vector<std::string> values;
  std::string state;
};

TEST_CASE("keys: usage names keys that the cipher lacks, while a writer runs", "[log][retire]") {
  const OldLog old;
  Log log = open_log(old.disk, keyed({20, 10}));
  const Log reading = open_log(old.disk, read_only(keyed({30})));
  append_until(log, 102);
  const Usages expected{{{1, 0}, 100, {{0}, {100}}, true}, {{2, 0}, 2, {{100}, {102}}, false}};
  CHECK(log.key_usage().value() == expected);
  CHECK(reading.key_usage().value() == expected);
}

TEST_CASE("keys: retiring survives a power loss at every step", "[log][retire]") {
  const OldLog old;
  std::vector<std::shared_ptr<StorageBackend>> crashed;
  bool retires = false;
  old.disk->on_call([&](StorageOp op, std::string_view) {
    if (!retires ||
        (op != StorageOp::sync && op != StorageOp::sync_names && op != StorageOp::rename))
      return;
    crashed.push_back(make_memory_storage());
    old.disk->copy_medium({crashed.size()}, *crashed.back()).value();
  });
  Log log = open_log(old.disk, keyed({20, 10}));
  retires = true;
  log.retire_key(1).value();
  retires = false;
  const auto afterwards = make_memory_storage();
  old.disk->copy_medium({.keep = 0}, *afterwards).value();
  old.require_retired(afterwards);
  REQUIRE(crashed.size() > 10);
  for (const auto& storage : crashed) {
    open_log(storage, keyed({20, 10})).retire_key(1).value();
    old.require_retired(storage);
  }
}

TEST_CASE("keys: retiring continues after a full disk", "[log][retire]") {
  const OldLog old;
  Log log = open_log(old.disk, keyed({20, 10}));
  old.disk->inject(
      {.ops = {StorageOp::write}, .name = ".compact", .after = 2, .error = Errc::no_space});
  CHECK(fails_with(log.retire_key(1), Errc::no_space));
  CHECK(log.key_usage().value().size() == 2);
  log.retire_key(1).value();
  log.close().value();
  old.require_retired(old.disk);
}

TEST_CASE("keys: retiring needs no codec, and leaves other data as it is", "[log][retire]") {
  const auto storage = make_memory_storage();
  Options compressing = small_log();
  compressing.compression.codec = run_codec();
  const std::string value(500, 'v');
  for (const ToyKeys& keys : {ToyKeys{}, ToyKeys{10}, ToyKeys{30, 10}}) {
    Log log = open_log(storage, keyed(keys, compressing));
    append_text(log, value).value();
  }
  open_log(storage, keyed({20, 10, 30})).retire_key(1).value();
  const Log log = open_log(storage, keyed({20, 30}, compressing));
  CHECK(log.key_usage().value() == Usages{{{2, 0}, 1, {{1}, {2}}}, {{3, 0}, 1, {{2}, {3}}}});
  CHECK(read_values(log, {0}) == std::vector(3, value));
}

TEST_CASE("keys: appends and truncation go on while a key is retired", "[log][retire]") {
  const OldLog old;
  Log log = open_log(old.disk, keyed({20, 10}));
  log.remove_checkpoint().value();
  std::thread other([&] {
    for (std::uint64_t start = 5; start <= 90; start += 5) {
      append_text(log, "new").value();
      log.truncate_prefix({start}).value();
    }
  });
  const auto retired = log.retire_key(1);
  other.join();
  retired.value();
  CHECK(read_values(open_log(old.disk, read_only(keyed({20}))), {90}).size() == 28);
}

TEST_CASE("keys: a key that cannot be retired is reported", "[log][retire]") {
  const OldLog old;
  const auto retire = [&](const Options& options) {
    return open_log(old.disk, options).retire_key(1);
  };
  CHECK(fails_with(retire(keyed({10, 20})), Errc::invalid_argument, {"key 1", "encrypts"}));
  CHECK(fails_with(retire(small_log()), Errc::invalid_argument, {"Options::cipher"}));
  CHECK(fails_with(retire(read_only(keyed({20, 10}))), Errc::read_only));
  Options unnamed = small_log();
  unnamed.cipher = toy_cipher({20, 10}, /*names_keys=*/false);
  CHECK(fails_with(retire(unnamed), Errc::invalid_argument, {"key_name_of"}));

  Log log = open_log(old.disk, keyed({20, 10}));
  CHECK(fails_with(log.retire_key(7), Errc::invalid_argument, {"key 7"}));
  append_until(log, 101);
  log.remove_checkpoint().value();
  log.close().value();
  CHECK(fails_with(retire(keyed({20})), Errc::unsupported_format, {"no toy key 10"}));
  old.disk->flip_bit(detail::segment_name({0}), 8 * 6000).value();
  CHECK(fails_with(retire(keyed({20, 10})), Errc::corrupt));
}

TEST_CASE("keys: a replica rewrites only released entries, and sends them as an image",
          "[log][retire]") {
  CompactedReplica source, target(2);
  const auto reopen = [](CompactedReplica& replica, const ToyKeys& keys) {
    replica.log.reset();
    replica.log = open_log(replica.storage, keyed(keys, replica.options()));
  };
  reopen(source, {10});
  append_until(*source.log, 50);
  const ReplicaEntry own = control("elected", source.replicator->epoch.value);
  source.entries().append({&own, 1}).value();
  append_until(*source.log, 100);
  const auto values = read_values(*source.log, {0});
  reopen(source, {20, 10});
  CHECK(fails_with(source.log->retire_key(1), std::errc::device_or_resource_busy, {"replication"}));
  source.entries().release(source.entries().end());
  source.log->checkpoint({60}, bytes("state"), {.keep_from = Offset{0}}).value();
  CHECK(fails_with(source.log->retire_key(1), std::errc::device_or_resource_busy,
                   {"checkpoint", "100"}));
  source.log->checkpoint({100}, bytes("state"), {.keep_from = Offset{0}}).value();
  source.log->retire_key(1).value();
  CHECK(source.entries().start().value() == source.entries().end());

  reopen(source, {20});
  reopen(target, {20});
  target.install(*source.image()).value();
  CHECK(read_values(*target.log, {0}) == values);
  CHECK(source.is_intact());
}

}  // namespace
}  // namespace varve::test::retiring
