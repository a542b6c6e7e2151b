#include "varve/detail/base/error_facts.hpp"

#include <string>
#include <type_traits>

#include "support/log_tools.hpp"
#include "support/toy_cipher.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::test {
namespace error_facts_tests {

static_assert(sizeof(Error) <= sizeof(std::error_code) + sizeof(std::string));
static_assert(std::is_nothrow_copy_constructible_v<Error>);
static_assert(std::is_nothrow_copy_constructible_v<Exception>);

Log log_of(std::uint64_t records, const std::shared_ptr<StorageBackend>& storage,
           const Options& options = small_log()) {
  Log log = open_log(storage, options);
  while (log.end_offset().value < records) REQUIRE(append_text(log, std::string(1000, 'x')));
  return log;
}

Error read_failure(const Log& log, Offset from) {
  Reader reader = log.reader(from);
  while (reader.advance()) continue;
  REQUIRE_FALSE(reader.status());
  return reader.status().error();
}

TEST_CASE("error facts: a text alone gives no facts", "[log][errors]") {
  const Error error(Errc::unsupported_format, "offsets [1, 2) cannot be decrypted; restore it");
  CHECK_FALSE(error.damaged_offsets());
  CHECK_FALSE(error.available_offsets());
  CHECK_FALSE(error.actual_end());
  CHECK_FALSE(error.leader());
  CHECK_FALSE(detail::is_key_error(error));
  CHECK(detail::without_advice(error).context() == error.context());
}

TEST_CASE("error facts: they survive prefixes, advice, copies and exceptions", "[log][errors]") {
  const Error plain = detail::make_error(Errc::not_leader, "a", {.leader = "host:1"});
  const Error full = detail::prefixed("b: ", detail::advised(detail::advised(plain, "; c"), "; d"));
  CHECK(full.context() == "b: a; c; d");
  CHECK(detail::without_advice(full).context() == "b: a");
  CHECK(detail::without_advice(full).leader() == "host:1");
  CHECK(Exception(full).error().leader() == "host:1");
  CHECK(plain.context() == "a");
}

TEST_CASE("error facts: a conflict has the actual end", "[log][errors]") {
  Log log = log_of(3, make_memory_storage());
  CHECK(append_text(log, "x", {.expected_end = Offset{1}}).error().actual_end() == Offset{3});
  const Epoch other{log.epoch().value + 1};
  CHECK(append_text(log, "x", {.expected_epoch = other}).error().actual_end() == Offset{3});
}

TEST_CASE("error facts: an offset out of range has the available offsets", "[log][errors]") {
  Log log = log_of(5, make_memory_storage());
  REQUIRE(log.truncate_prefix({2}));
  const OffsetRange held{{2}, {5}};
  CHECK(read_failure(log, {1}).available_offsets() == held);
  CHECK(log.read({5}).error().available_offsets() == held);
  CHECK(log.truncate_prefix({6}).error().available_offsets() == held);
  CHECK(log.truncate_suffix({1}).error().available_offsets() == held);
}

TEST_CASE("error facts: damage has its offsets, and advice that can be replaced", "[log][errors]") {
  const auto storage = make_memory_storage();
  const Offset first_end = log_of(300, storage).segments().front().offsets.end;
  REQUIRE(storage->remove(detail::segment_name({0})));
  Options options = small_log();
  options.access = Access::read_only;
  const Log log = open_log(storage, options);
  const Error error = read_failure(log, {1});
  REQUIRE(error == Errc::corrupt);
  CHECK(error.damaged_offsets().value() == OffsetRange{{1}, first_end});
  CHECK(error.context().ends_with(") are lost; restore a backup or run `varve salvage`"));
  CHECK(detail::without_advice(error).context().ends_with(") are lost"));
  CHECK(detail::description_of(error).find("offsets [") == std::string::npos);
  const Error replica = detail::for_replica(error);
  CHECK(replica.context().find("salvage") == std::string::npos);
  CHECK(replica.context().ends_with("join the group again"));
  CHECK(replica.damaged_offsets() == error.damaged_offsets());
}

TEST_CASE("error facts: a missing or wrong key is recognized by its cause", "[log][errors]") {
  const auto storage = make_memory_storage();
  Options options = small_log();
  options.cipher = toy_cipher({1});
  REQUIRE(log_of(1, storage, options).close());
  options.access = Access::read_only;
  options.cipher = GENERATE(false, true) ? toy_cipher({2}) : nullptr;
  const auto log = Log::open(storage, options);
  CHECK(detail::is_key_error(log ? read_failure(*log, {0}) : log.error()));
}

}  // namespace error_facts_tests
}  // namespace varve::test
