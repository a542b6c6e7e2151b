// Options::backlog_bytes_max: what a crash leaves for recovery does not grow with the log.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "support/comes_true.hpp"
#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

// Segments that are not yet sealed in the manifest, the active one included.
std::size_t segments_to_recover(const std::shared_ptr<StorageBackend>& storage) {
  return open_log(storage, read_only()).recovery().segments_scanned;
}

TEST_CASE("backlog: recovery scans no more than the limit and one segment", "[log][roll]") {
  const std::size_t segments = GENERATE(0u, 2u, 4u);
  const auto storage = make_memory_storage();
  Options options = small_log();
  options.backlog_bytes_max = segments * small_segment;
  Log log = open_log(storage, options);
  std::size_t most = 0;
  for (std::size_t count = 2; count < 14; ++count) {
    fill_segments(log, count);
    most = std::max(most, segments_to_recover(storage));
  }
  CHECK(most == std::max<std::size_t>(segments, 1) + 1);
}

TEST_CASE("backlog: appends wait for a slow disk", "[log][roll]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  storage->on_call([](StorageOp op, std::string_view name) {
    if (op == StorageOp::sync && name.starts_with("MANIFEST"))
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
  });
  Options options = small_log();
  options.background = Background::thread;
  options.backlog_bytes_max = 2 * std::uint64_t{small_segment};
  Log log = open_log(storage, options);
  for (std::size_t count = 2; count < 20; ++count) {
    fill_segments(log, count);
    CHECK(segments_to_recover(storage) <= 3);
  }
}

TEST_CASE("backlog: large batches are stored in place once much is unsynced", "[log][append]") {
  const auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options;
  options.segment_bytes = 16u << 20;
  Log log = open_log(storage, options);
  const std::string value(1000, 'x');
  const std::vector<Record> batch(40, {.value = bytes(value)});
  while (log.metrics().bytes < (9u << 20)) REQUIRE(log.append(batch, os_ack));
  REQUIRE(append_text(log, value));
  // Once all pages are ready, the only writes to the segment would be those of batches.
  while (log.metrics().bytes < (13u << 20)) REQUIRE(log.append(batch, os_ack));
  REQUIRE(log.tick());
  storage->inject({.ops = {StorageOp::write}, .name = "0.log", .times = 1000});
  for (int i = 0; i < 20; ++i) REQUIRE(log.append(batch, os_ack));
  storage->clear_faults();
  CHECK(read_values(log, {0}) == std::vector<std::string>(log.end_offset().value, value));
}

}  // namespace
}  // namespace varve::test
