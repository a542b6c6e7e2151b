// The values of a log with Options::cipher.
#include <algorithm>
#include <string>

#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/small_disk.hpp"
#include "support/toy_cipher.hpp"
#include "varve/varve.hpp"

namespace varve::test::encrypted_values {
namespace {

Options with_keys(const ToyKeys& keys, Options options = small_log()) {
  options.cipher = toy_cipher(keys);
  return options;
}

// Whether a file has `words`, encrypted with that toy key. Key 0 leaves them as they are.
bool has_text(StorageBackend& storage, std::string words, std::uint8_t key = 0) {
  for (char& one : words) one = static_cast<char>(one ^ key);
  return std::ranges::any_of(copy_files(storage), [&](const auto& file) {
    return text(file.second).find(words) != std::string_view::npos;
  });
}

const ValueMap secrets{{"SECRET name", std::string(5000, '.') + "SECRET value"}};

void store_secrets(const std::shared_ptr<StorageBackend>& disk, const ToyKeys& keys) {
  Log log = open_log(disk, with_keys(keys));
  // A longer value leaves its end behind in the slots.
  for (int i = 0; i < 2; ++i)
    REQUIRE(store_value(log, "SECRET name", bytes(std::string(6000, '.') + "SECRET earlier")));
  for (const auto& [name, value] : secrets) REQUIRE(store_value(log, name, bytes(value)));
  REQUIRE(log.close());
}

TEST_CASE("encrypted values: only their use needs the key", "[values][encrypt]") {
  const auto disk = make_memory_storage();
  store_secrets(disk, {11});
  const auto backup = make_memory_storage();
  REQUIRE(snapshot(*disk, *backup));
  CHECK(!salvage(*disk).value().needed);
  for (const auto& one : {disk, backup}) {
    CHECK(!has_text(*one, "SECRET"));
    CHECK((load_values(open_log(one, with_keys({11}, read_only()))).value() == secrets));
    CHECK(fails_with(load_values(open_log(one, read_only())), Errc::unsupported_format, {"key"}));
    CHECK(fails_with(Log::open(one, with_keys({22})), Errc::unsupported_format, {"VALUES"}));
    CHECK((load_values(open_log(one, with_keys({11}))).value() == secrets));
  }
}

TEST_CASE("encrypted values: a writer without the key stores none", "[values][encrypt]") {
  const auto disk = make_memory_storage();
  SECTION("the log has values") { store_secrets(disk, {11}); }
  SECTION("it has none") { REQUIRE(open_log(disk, with_keys({11})).close()); }
  Log log = open_log(disk);
  CHECK(fails_with(store_value(log, "other", bytes("SECRET")), Errc::unsupported_format));
  CHECK(!has_text(*disk, "SECRET"));
}

TEST_CASE("encrypted values: opening encrypts them with the current key", "[values][encrypt]") {
  const std::uint8_t old_key = GENERATE(std::uint8_t{0}, std::uint8_t{11});
  const auto disk = std::make_shared<SmallDisk>(make_memory_storage(), 1u << 20);
  store_secrets(disk, old_key == 0 ? ToyKeys{} : ToyKeys{old_key});
  if (old_key != 0) disk->fill();
  REQUIRE(has_text(*disk, "SECRET", old_key));
  Log log = open_log(disk, with_keys({22, 11}));
  CHECK(!has_text(*disk, "SECRET", old_key));
  CHECK(log.key_usage().value() == std::vector{KeyUsage{.key = {2, 2}, .values = true}});
  REQUIRE(log.close());
  CHECK((load_values(open_log(disk, with_keys({22}))).value() == secrets));
}

TEST_CASE("encrypted values: retire_key rewrites those that opening could not",
          "[values][encrypt]") {
  const FaultyDisk disk = make_faulty_disk();
  store_secrets(disk, {11});
  disk->inject(
      {.ops = {StorageOp::write}, .name = "VALUES", .times = UINT64_MAX, .error = Errc::no_space});
  Log log = open_log(disk, with_keys({22, 11}));
  disk->clear_faults();
  REQUIRE(log.key_usage().value().at(0).key.id == 1);
  REQUIRE(log.retire_key(1));
  CHECK(!has_text(*disk, "SECRET", 11));
  REQUIRE(log.close());
  CHECK((load_values(open_log(disk, with_keys({22}))).value() == secrets));
}

TEST_CASE("encrypted values: a crash during their first encryption loses and leaves nothing",
          "[values][encrypt][crash]") {
  const FaultyDisk disk = make_faulty_disk();
  store_secrets(disk, {});
  for (const FaultyDisk& left :
       crashes_during(*disk, 8, [&] { REQUIRE(open_log(disk, with_keys({11})).close()); })) {
    REQUIRE((load_values(open_log(left, with_keys({11}))).value() == secrets));
    REQUIRE(!has_text(*left, "SECRET"));
  }
}

TEST_CASE("encrypted values: they stay encrypted when new data is not", "[values][encrypt]") {
  struct Decrypting final : ToyCipher {
    using ToyCipher::ToyCipher;
    bool encrypts_new_data() const noexcept override { return false; }
  };
  const auto disk = make_memory_storage();
  store_secrets(disk, {11});
  Options options = small_log();
  options.cipher = std::make_shared<Decrypting>(ToyKeys{11});
  Log log = open_log(disk, options);
  REQUIRE(store_value(log, "other", bytes("value")));
  CHECK(!has_text(*disk, "SECRET"));
  REQUIRE(
      (store_value(log, "other", std::nullopt) && store_value(log, "SECRET name", std::nullopt)));
  REQUIRE((store_value(log, "plain", bytes("text")) && log.close()));
  CHECK(load_values(open_log(disk)).value() == ValueMap{{"plain", "text"}});
}

TEST_CASE("keep_encryption: a cipher encrypts a new log, but no plain one", "[values][cipher]") {
  const bool exists = GENERATE(false, true);
  const auto disk = make_memory_storage();
  if (exists) store_secrets(disk, {});
  Options options = with_keys({11});
  options.keep_encryption = true;
  Log log = open_log(disk, options);
  REQUIRE(append_text(log, "SECRET record"));
  REQUIRE(log.close());
  CHECK(has_text(*disk, "SECRET record") == exists);
  CHECK(has_text(*disk, "SECRET value") == exists);
  CHECK(open_log(disk).append("without a key").has_value() == exists);
}

}  // namespace
}  // namespace varve::test::encrypted_values
