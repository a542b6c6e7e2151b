#include "stream/partition/partition_space.hpp"

#include "stream/base/context.hpp"
#include "support/catch.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

// Otherwise its log would find no room for dropped segments, and delete each of them at once.
TEST_CASE("partition space: a small retention limits segments, but is not a full disk") {
  stream::TopicSettings settings;
  settings.deletes = true;
  settings.retention.bytes = 8u << 20;
  const auto storage = stream::make_metered_storage(
      make_memory_storage(),
      std::make_shared<stream::PartitionSpace>(stream::make_disk_budget(), settings));
  CHECK(storage->available_bytes() == settings.retention.bytes);
  CHECK(storage->unused_bytes() > 1u << 30);
}

TEST_CASE(
    "partition space: a retention of a few small segments is no ample room for dropped ones") {
  stream::TopicSettings settings;
  settings.deletes = true;
  settings.retention.bytes = 4u << 20;
  CHECK(stream::PartitionSpace(stream::make_disk_budget(), settings).unused() == 4 << 20);
}

}  // namespace varve::test
