// A log is closed in the middle of a commit, while a reader finds its segments replaced.
#include <atomic>
#include <future>
#include <optional>
#include <string>

#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

TEST_CASE("close: a reader with an old list does not change the last manifest", "[close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> log;
  std::optional<Reader> reader;
  std::future<Result<void>> closed;
  std::atomic<int> manifests_left{0};
  storage->on_call([&](StorageOp op, std::string_view name) {
    if (op != StorageOp::sync || name != "MANIFEST.spare" || --manifests_left != 0) return;
    closed = std::async(std::launch::async, [&] { return log->close(); });
    CHECK(comes_true([&] { return !log->pins().has_value(); }));
    while (reader->advance()) {
    }
  });
  log = open_log(storage);
  // Every segment loses a record, and stays too large to be merged with the next.
  const std::string value(1000, 'x');
  for (int i = 0; log->segments().size() < 6; ++i)
    REQUIRE(log->append({bytes(std::to_string(i % 8 == 0 ? 0 : i)), bytes(value)}, os_ack));
  const Offset end = log->roll().value();
  reader = log->reader(Offset{0});
  REQUIRE(reader->advance());

  manifests_left = 4;
  (void)log->compact();
  REQUIRE(closed.valid());
  CHECK(reader->status());
  CHECK(closed.get());
  CHECK(read_values(open_log(storage), Offset{0}).size() >= end.value / 8 * 7);
}

}  // namespace
}  // namespace varve::test
