// values-v1/VALUES has two values in its second generation. The hidden test case
// "[.regenerate_values]" writes it.
#include "varve/values.hpp"

#include <filesystem>
#include <string>

#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/paths.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"

namespace varve::test::golden_values {
namespace {

std::shared_ptr<StorageBackend> golden_folder(bool create) {
  return open_file_storage(tests_dir / "golden" / "values-v1", create).value();
}

Files log_with_values() {
  const auto storage = make_memory_storage();
  Log log = open_log(storage, small_options());
  REQUIRE(store_value(log, "vote", bytes("term 7, node 2")));
  REQUIRE(store_value(log, "members", bytes("1 2 3")));
  REQUIRE(log.close());
  return copy_files(*storage);
}

TEST_CASE("golden: values are written byte for byte, and a later version is refused", "[golden]") {
  Files files = log_with_values();
  const std::vector<std::byte> golden = copy_files(*golden_folder(false)).at("VALUES");
  CHECK((files.at("VALUES") == golden));
  std::vector<std::byte>& file = files["VALUES"] = golden;
  const Log log = open_log(memory_with(files));
  CHECK(load_value(log, "vote").value() == "term 7, node 2");
  CHECK(load_value(log, "members").value() == "1 2 3");

  std::byte* const copy = file.data() + 4096;
  const std::size_t checked = detail::load_le<std::uint32_t>(copy + 12) - 8;
  detail::store_le<std::uint32_t>(copy + 8, 2);
  detail::store_le(copy + checked, detail::checksum({copy, checked}));
  CHECK(fails_with(load_value(open_log(memory_with(files)), "vote"), Errc::unsupported_format,
                   {"VALUES", "version 2"}));
}

TEST_CASE("golden: write the file of values", "[.regenerate_values]") {
  write_files(*golden_folder(true), {{"VALUES", log_with_values().at("VALUES")}});
}

}  // namespace
}  // namespace varve::test::golden_values
