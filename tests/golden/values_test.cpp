// values-v1/VALUES has two values in its second generation. values-v2/ is a backup of a log that has
// them encrypted with toy key 11. The hidden test case "[.regenerate_values]" writes both.
#include "varve/values.hpp"

#include <filesystem>
#include <string>

#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/paths.hpp"
#include "support/plain_manifest.hpp"
#include "support/toy_cipher.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"

namespace varve::test::golden_values {
namespace {

std::shared_ptr<StorageBackend> golden_folder(const char* name, bool create) {
  return open_file_storage(tests_dir / "golden" / name, create).value();
}

Options with_toy_key(Options options) {
  options.cipher = toy_cipher({11}, /*names_keys=*/false);
  return options;
}

Files log_with_values(const Options& options = small_options()) {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, with_first_epoch(options));
  REQUIRE(store_value(log, "vote", bytes("term 7, node 2")));
  REQUIRE(store_value(log, "members", bytes("1 2 3")));
  REQUIRE(log.close());
  return copy_files(*storage);
}

Files encrypted_backup() {
  const auto backup = make_memory_storage();
  REQUIRE(snapshot(*memory_with(log_with_values(with_toy_key(small_options()))), *backup));
  Files files = with_plain_manifest(copy_files(*backup));
  files.erase("LOCK");
  return files;
}

TEST_CASE("golden: a backup with encrypted values is written byte for byte", "[golden]") {
  const Files golden = copy_files(*golden_folder("values-v2", false));
  CHECK((encrypted_backup() == golden));
  const Log log = open_log(memory_with(golden), with_toy_key(small_options()));
  CHECK(load_values(log).value() == ValueMap{{"members", "1 2 3"}, {"vote", "term 7, node 2"}});
  CHECK(log.epoch().value > 1'000'000);
}

TEST_CASE("golden: values are written byte for byte, and a later version is refused", "[golden]") {
  Files files = log_with_values();
  const std::vector<std::byte> golden = copy_files(*golden_folder("values-v1", false)).at("VALUES");
  CHECK((files.at("VALUES") == golden));
  std::vector<std::byte>& file = files["VALUES"] = golden;
  const Log log = open_log(memory_with(files));
  CHECK(load_value(log, "vote").value() == "term 7, node 2");
  CHECK(load_value(log, "members").value() == "1 2 3");

  std::byte* const copy = file.data() + 4096;
  const std::size_t checked = detail::load_le<std::uint32_t>(copy + 12) - 8;
  detail::store_le<std::uint32_t>(copy + 8, 3);
  detail::store_le(copy + checked, detail::checksum({copy, checked}));
  CHECK(fails_with(load_value(open_log(memory_with(files)), "vote"), Errc::unsupported_format,
                   {"VALUES", "version 3"}));
}

TEST_CASE("golden: write the file of values", "[.regenerate_values]") {
  write_files(*golden_folder("values-v1", true), {{"VALUES", log_with_values().at("VALUES")}});
  write_files(*golden_folder("values-v2", true), encrypted_backup());
}

}  // namespace
}  // namespace varve::test::golden_values
