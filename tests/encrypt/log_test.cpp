// Logs with Options::cipher. The hidden test case "[.regenerate_encrypted]" writes golden/v1.
#include <algorithm>
#include <future>
#include <string>
#include <vector>

#include "encrypt/test_keys.hpp"
#include "support/checkpoints.hpp"
#include "support/compacted_replica.hpp"
#include "support/encoded.hpp"
#include "support/log_files.hpp"
#include "support/lost_manifest.hpp"
#include "support/paths.hpp"
#include "support/run_codec.hpp"
#include "varve/detail/store/store.hpp"
#include "varve/salvage.hpp"

namespace varve::test {
namespace {

using Texts = std::vector<std::string>;

Options with_cipher(std::shared_ptr<const Cipher> cipher, Options options = small_options()) {
  options.cipher = std::move(cipher);
  return with_app_codec(std::move(options));
}

bool shows(StorageBackend& storage, std::string_view words) {
  return std::ranges::any_of(copy_files(storage), [&](const auto& file) {
    return text(file.second).find(words) != std::string_view::npos;
  });
}

Result<void> read_to_end(const Log& log) {
  Reader reader = log.reader(log.start_offset());
  for (;;) {
    const auto record = reader.next();
    if (!record.has_value()) return record.error();
    if (!*record) return {};
  }
}

void append_secret(Log& log, const std::string& key, const std::string& value) {
  const Header header{"SECRET name", bytes("SECRET header")};
  log.append({bytes(key), bytes(value), {&header, 1}}, os_ack).value();
}

TEST_CASE("encryption: no way to append stores plain text", "[encrypt]") {
  const auto storage = make_memory_storage();
  Options options = with_cipher(test_cipher({1}, 1), small_log());
  options.background = Background::thread;
  if (GENERATE(false, true)) options.compression = {std::make_shared<RunCodec>()};
  if (GENERATE(false, true)) options.replicator = std::make_shared<LoneReplicator>();
  Log log = open_log(storage, options);
  const Texts values{"SECRET small", "SECRET" + std::string(9000, 'x'), "SECRET stored",
                     "SECRET async", "SECRET submitted"};
  append_secret(log, "SECRET key", values[0]);
  append_text(log, values[1], {}).value();
  const Compression none;
  append_text(log, values[2], {.compression = &none}).value();
  std::size_t count = 3;
  if (!options.replicator) {  // LoneReplicator has neither call
    std::promise<bool> appended;
    const Record record{.value = bytes(values[count++])};
    REQUIRE(log.append_async(record, {},
                             [&](const auto& range) { appended.set_value(range.has_value()); }));
    CHECK(appended.get_future().get());
    const Encoded batch({{"SECRET key", values[count++]}});
    REQUIRE(batch.submit(log));
    Reader reader = log.reader({4});
    CHECK(text(reader.next_batch(app_codec).value().value().encoded.value().bytes) ==
          text(batch.batch().bytes));
    CHECK_FALSE(shows(*storage, text(batch.batch().bytes)));
  }
  CHECK(read_values(log, {0}) == Texts(values.begin(), values.begin() + std::ptrdiff_t(count)));
  CHECK_FALSE(shows(*storage, "SECRET"));
}

TEST_CASE("encryption: kept batches outlive their segments, as plain ones do", "[encrypt]") {
  Options options = with_cipher(test_cipher({1}, 1), small_log());
  if (GENERATE(false, true)) options.cipher = nullptr;
  Log log = open_log(make_memory_storage(), options);
  const auto batch = [](std::size_t i) { return Encoded({{"key", std::to_string(i)}}); };
  for (std::size_t i = 0; i < 6; ++i) {
    REQUIRE(batch(i).submit(log));
    if (i % 2 == 1) REQUIRE(log.roll());
  }
  Reader reader = log.reader({0});
  std::vector<Bytes> kept;
  while (const auto next = reader.next_batch(app_codec).value()) {
    kept.push_back(next->encoded.value().bytes);
    reader.keep_batch();
  }
  REQUIRE(log.truncate_prefix({6}));
  REQUIRE(log.close());
  for (std::size_t i = 0; i < 6; ++i) CHECK(text(kept.at(i)) == text(batch(i).batch().bytes));
}

TEST_CASE("encryption: compaction writes no key hashes to the disk", "[encrypt]") {
  Options options = with_cipher(test_cipher({1}, 1), small_log());
  options.compaction = Compaction{.key_map_bytes = 32u << 10};
  Log log = open_log(make_memory_storage(), options);
  for (int i = 0; i < 1500; ++i) append_secret(log, std::to_string(i), "");
  REQUIRE(log.roll());
  CHECK(log.compact().value().passes == 2);
}

TEST_CASE("encryption: the largest batch fits a segment", "[encrypt]") {
  Log log = open_log(make_memory_storage(), with_cipher(test_cipher({1}, 1)));
  std::string value(small_options().segment_bytes, 'x');
  auto appended = append_text(log, value);
  for (; !appended && appended.error() == Errc::batch_too_large; appended = append_text(log, value))
    value.pop_back();
  REQUIRE(appended);
  CHECK((read_values(log, {0}) == Texts{value}));
}

TEST_CASE("encryption: compaction and truncation keep the records encrypted", "[encrypt]") {
  const auto storage = make_memory_storage();
  Options options = with_cipher(test_cipher({1}, 1));
  options.compaction = Compaction{};
  if (GENERATE(false, true)) options.compression = {std::make_shared<RunCodec>()};
  Log log = open_log(storage, options);
  Texts kept;
  const auto append_pair = [&](const std::string& value, const std::string& next) {
    const Record records[] = {{bytes(value), bytes(value)}, {bytes("SECRET hot"), bytes(next)}};
    log.append(records, os_ack).value();
    kept.push_back(value);
  };
  for (int i = 0; i < 60; ++i)
    append_pair("SECRET " + std::to_string(i) + std::string(200, '.'), "SECRET old");
  REQUIRE(Encoded(Encoded::Pairs{{"SECRET own", "SECRET own"}, {"SECRET hot", "SECRET old"}})
              .submit(log));
  kept.emplace_back("SECRET own");
  append_secret(log, "SECRET hot", kept.emplace_back("SECRET new"));
  log.roll().value();
  append_pair("SECRET last", "SECRET cut");
  if (GENERATE(false, true)) {
    REQUIRE(log.close());
    options.cipher = test_cipher({1}, std::nullopt);
    log = open_log(storage, options);
  }
  CHECK(log.compact().value().records_removed == 61);
  REQUIRE(log.truncate_suffix({log.end_offset().value - 1}));

  CHECK(read_values(log, {0}) == kept);
  REQUIRE(log.close());
  CHECK_FALSE(shows(*storage, "SECRET"));
  CHECK(verify(*storage).value().intact());
}

TEST_CASE("encryption: compaction matches the model while keys change", "[encrypt]") {
  Compacting one;
  for (const std::optional<std::uint32_t> current :
       {std::optional<std::uint32_t>(), {1}, {2}, {}}) {
    one.log.reset();
    one.log.emplace(
        open_log(one.storage, with_cipher(test_cipher({1, 2}, current), one.options())));
    one.fill(one.log->segments().size() + 3);
    one.log->roll().value();
    one.compact();
    CHECK(one.difference().empty());
    one.pass_time(2 * delete_retention_ms);
  }
}

TEST_CASE("encryption: a missing or wrong key is an error and changes nothing", "[encrypt]") {
  const auto storage = make_memory_storage();
  Options options = with_cipher(test_cipher({1}, 1));
  options.compaction = Compaction{};
  {
    Log log = open_log(storage, options);
    for (const char* value : {"first", "second"}) append_secret(log, "key", value);
    log.roll().value();
    log.checkpoint({2}, bytes("state"), {.keep_from = Offset{0}}).value();
  }
  const encrypt::Key wrong = test_key(1, 9);
  const int variant = GENERATE(0, 1, 2);
  Options other = options;
  other.cipher = variant == 0   ? nullptr
                 : variant == 1 ? test_cipher({2}, 2)
                                : encrypt::make_cipher({&wrong, 1}, 1).value();
  {
    if (other.cipher) {
      CHECK(fails_with(Log::open(storage, other), Errc::unsupported_format, {"key 1"}));
      other.access = Access::read_only;
    } else if (GENERATE(false, true)) {
      lose_manifest(*storage);
      REQUIRE(salvage(*storage));
    }
    Log log = open_log(storage, other);
    CHECK(log.last_checkpoint().value().value().info().bytes == 5);
    Reader reader = log.reader({0});
    for (int attempt = 0; attempt < 2; ++attempt)
      CHECK(fails_with(reader.next(), Errc::unsupported_format, {"offsets [0, 1)", "key"}));
    CHECK(fails_with(log.last_checkpoint().and_then([](auto state) { return state->read_all(); }),
                     Errc::unsupported_format, {"key"}));
    if (!other.cipher) {
      CHECK(fails_with(log.compact(), Errc::unsupported_format, {"key"}));
      const Record record{bytes("key"), bytes("plain")};
      CHECK(fails_with(log.append(record, os_ack), Errc::unsupported_format, {"is encrypted"}));
      CHECK(fails_with(Encoded(Encoded::Pairs{{"key", "plain"}}).submit(log),
                       Errc::unsupported_format));
      CHECK(fails_with(log.checkpoint({2}, bytes("plain")), Errc::unsupported_format));
    }
  }
  CHECK(verify(*storage).value().intact());
  const Log log = open_log(storage, options);
  CHECK(read_values(log, {0}) == Texts{"first", "second"});
  CHECK(checkpoint_text(log) == "2:state");
}

TEST_CASE("encryption: a refused key file does not turn encryption off", "[encrypt]") {
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage, with_cipher(test_cipher({1}, 1)));
    append_text(log, "SECRET").value();
  }
  CHECK(fails_with(Log::open(storage, with_cipher(test_cipher({2}, std::nullopt))),
                   Errc::unsupported_format, {"key 1"}));
  Log log = open_log(storage, with_cipher(nullptr));
  CHECK(fails_with(append_text(log, "plain"), Errc::unsupported_format, {"is encrypted"}));
}

TEST_CASE("encryption: a replica without keys refuses appends once it has encrypted data",
          "[encrypt]") {
  CompactedReplica source;
  source.log.reset();
  source.log.emplace(open_log(source.storage, with_cipher(test_cipher({1}, 1), source.options())));
  append_secret(*source.log, "key", "SECRET");
  source.log->sync().value();

  CompactedReplica replica;
  if (GENERATE(false, true)) {
    REQUIRE(replica.install(*source.image()));
  } else {
    const ReplicaEntries sent =
        source.entries().read(source.entries().start().value(), 4096).value();
    REQUIRE(replica.entries().append(sent.entries));
  }
  if (GENERATE(false, true)) replica.open();
  CHECK(fails_with(replica.log->append({bytes("key"), bytes("plain")}, os_ack),
                   Errc::unsupported_format, {"is encrypted"}));
}

TEST_CASE("encryption: keys rotate, and encryption can be turned off", "[encrypt]") {
  const auto storage = make_memory_storage();
  const auto append_with = [&](std::shared_ptr<const Cipher> cipher, const char* value) {
    Log log = open_log(storage, with_cipher(std::move(cipher)));
    append_text(log, value).value();
  };
  append_with(nullptr, "before");
  append_with(test_cipher({1}, 1), "SECRET 1");
  append_with(test_cipher({1, 2}, 2), "SECRET 2");
  append_with(test_cipher({1, 2}, std::nullopt), "after");
  append_with(nullptr, "later");
  CHECK_FALSE(shows(*storage, "SECRET"));
  CHECK(shows(*storage, "after"));
  CHECK(read_values(open_log(storage, with_cipher(test_cipher({1, 2}, 1))), {0}) ==
        Texts{"before", "SECRET 1", "SECRET 2", "after", "later"});
  CHECK(read_values(open_log(storage, with_cipher(test_cipher({2}, 2))), {2}).size() == 3);
}

TEST_CASE("encryption: a change with a correct checksum is damage", "[encrypt]") {
  const Options options = with_cipher(test_cipher({1}, 1));
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage, options);
    for (const char* value : {"changed", "intact"}) append_text(log, value).value();
  }
  Files files = copy_files(*storage);
  std::vector<std::byte>& segment = files.at(segment_names(files).front());
  const FoundFrame frame = record_frames_of(segment).front();
  const auto begin = segment.begin() + std::ptrdiff_t(frame.position.value);
  const auto body = std::span(begin + detail::frame_header_bytes, frame.header.body_bytes);
  body[GENERATE(8u, 70u)] ^= std::byte{1};  // the base time, or the cipher text
  std::vector<std::byte> forged;
  detail::put_frame(forged, detail::FrameFields::like(frame.header, frame.header.flags), body,
                    detail::BodySum(body), frame.count, frame.header.sync_lag,
                    header_of(segment).salt, frame.position);
  std::ranges::copy(forged, begin);

  const Log log = open_log(memory_with(files), options);
  CHECK(fails_with(read_to_end(log), Errc::corrupt, {"was changed", "[0, 1)"}));
  CHECK(read_values(log, {1}) == Texts{"intact"});
}

TEST_CASE("encryption: a checkpoint is encrypted, also on its way to a replica", "[encrypt]") {
  constexpr std::size_t chunk = 65'536 - 64;
  std::string state(GENERATE_COPY(std::size_t{0}, std::size_t{6}, chunk, chunk + 1, 2 * chunk),
                    '.');
  for (std::size_t at = 0; at + 6 <= state.size(); at += 600) state.replace(at, 6, "SECRET");
  const auto storage = make_memory_storage();
  {
    Log log = open_log(storage, with_cipher(test_cipher({1}, 1)));
    for (const char* value : {"SECRET 1", "SECRET 2"}) append_secret(log, "key", value);
    CHECK(log.checkpoint({1}, bytes(state)).value().bytes == state.size());
    CHECK((checkpoint_text(log) == "1:" + state));
  }
  CompactedReplica replica;
  REQUIRE(replica.install(*image_of_plain_log(storage).value()));
  CHECK_FALSE((shows(*storage, "SECRET") || shows(*replica.storage, "SECRET")));
  CHECK(replica.is_intact());
  replica.log.reset();
  const Log log = open_log(replica.storage, with_cipher(test_cipher({1}, 1), replica.options()));
  CHECK((checkpoint_text(log) == "1:" + state));
  CHECK(log.last_checkpoint().value().value().info().bytes == state.size());
  CHECK(read_values(log, {1}) == Texts{"SECRET 2"});
}

std::filesystem::path golden_encrypted_log() { return tests_dir / "encrypt" / "golden" / "v1"; }

TEST_CASE("encryption: the golden log opens", "[encrypt]") {
  const Files files = copy_files(*open_file_storage(golden_encrypted_log(), false).value());
  const Log log = open_log(memory_with(files), with_cipher(test_cipher({1, 2}, 2)));
  CHECK(read_values(log, {0}) == Texts{"kept", "new", "encoded"});
  CHECK(checkpoint_text(log) == "3:state");
  Log without = open_log(memory_with(files));
  CHECK(fails_with(append_text(without, "plain"), Errc::unsupported_format));
}

TEST_CASE("encryption: write the golden log", "[.regenerate_encrypted]") {
  const auto storage = make_memory_storage();
  Options options = with_cipher(test_cipher({1}, 1));
  options.compaction = Compaction{};
  Log log = open_log(storage, options);
  const Record records[] = {{bytes("a"), bytes("kept")}, {bytes("b"), bytes("old")}};
  log.append(records).value();
  append_secret(log, "b", "new");
  log.roll().value();
  REQUIRE(log.compact().value().records_removed == 1);
  REQUIRE(log.close());
  log = open_log(storage, with_cipher(test_cipher({1, 2}, 2)));
  REQUIRE(Encoded(Encoded::Pairs{{"c", "encoded"}}).submit(log));
  log.checkpoint({3}, bytes("state"), {.keep_from = Offset{0}}).value();
  REQUIRE(log.close());
  Files files = copy_files(*storage);
  files.erase("LOCK");
  std::filesystem::remove_all(golden_encrypted_log());
  std::filesystem::create_directories(golden_encrypted_log());
  write_files(*open_file_storage(golden_encrypted_log(), false).value(), files);
}

}  // namespace
}  // namespace varve::test
