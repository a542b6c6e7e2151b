// A log is closed in the middle of a commit, while a reader finds its segments replaced.
#include <atomic>
#include <future>
#include <string>
#include <string_view>

#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "varve/detail/store/filename.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

TEST_CASE("close: a reader with an old list does not change the last manifest", "[close]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage);
  // Every segment loses a record, and stays too large to be merged with the next.
  const std::string value(1000, 'x');
  for (int i = 0; log.segments().size() < 6; ++i)
    REQUIRE(log.append({bytes(std::to_string(i % 8 == 0 ? 0 : i)), bytes(value)}, os_ack));
  const Offset end = log.roll().value();
  Reader reader = log.reader(Offset{0});
  REQUIRE(reader.advance());

  const std::string second = log.segments()[1].file;
  std::atomic<bool> is_opening{false};
  std::atomic<int> replaced{0};
  std::atomic<bool> is_committing{false};
  std::atomic<bool> has_read{false};
  std::future<void> compacted;
  std::future<Result<void>> closed;
  storage->on_call([&](StorageOp op, std::string_view name) {
    // Compaction replaces two segments, and stops in its next commit.
    if (op == StorageOp::rename && name.ends_with(detail::compact_suffix)) ++replaced;
    if (op == StorageOp::sync && name.starts_with("MANIFEST") && replaced == 2) {
      is_committing = true;
      has_read.wait(false);
    }
    // The reader has taken its list, and is about to open the second of them.
    if (op != StorageOp::open || name != second || is_opening.exchange(true)) return;
    compacted = std::async(std::launch::async, [&] { (void)log.compact(); });
    CHECK(comes_true([&] { return is_committing.load(); }));
    fill_segments(log, log.segments().size() + 1);  // only the writer knows of this roll
    closed = std::async(std::launch::async, [&] { return log.close(); });
    CHECK(comes_true([&] { return !log.pins().has_value(); }));
  });
  while (reader.advance()) {
  }
  has_read = true;
  has_read.notify_all();
  REQUIRE(closed.valid());
  compacted.get();
  CHECK(closed.get());
  storage->on_call({});
  CHECK(reader.status());
  CHECK(storage->stat(detail::index_name(end)));  // closing has sealed the rolled segment
  CHECK(read_values(open_log(storage), Offset{0}).size() >= end.value / 8 * 7);
}

}  // namespace
}  // namespace varve::test
