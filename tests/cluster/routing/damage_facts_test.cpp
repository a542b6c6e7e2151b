#include "cluster/metadata/encoding.hpp"
#include "common/legacy_error_texts.hpp"
#include "support/catch.hpp"

namespace varve::cluster::routing {
namespace {

TEST_CASE("routing: a failed fetch carries its damaged offsets in the layout of version 1",
          "[cluster][routing]") {
  stream::FetchedPartition sent{{stream::Errc::storage_error, "any words"}};
  if (GENERATE(false, true)) sent.status.damaged = OffsetRange{{3}, {7}};
  encoding::Encoder encoder;
  encoder(sent);
  const stream::Buffer encoded = encoder.take();

  stream::FetchedPartition received;
  encoding::Decoder current(encoded);
  current(received);
  CHECK(current.done());
  CHECK(received.status.damaged == sent.status.damaged);
  CHECK(received.aborted.empty());

  encoding::Decoder released(encoded);
  released(received.status, received.high_watermark, received.last_stable_offset,
           received.log_start_offset, received.aborted, received.batches);
  CHECK(released.done());
}

TEST_CASE("routing: damaged offsets are read from a text", "[cluster][routing]") {
  CHECK(legacy::damaged_offsets("partition 0 of 't': offsets [3, 17) are damaged on disk: why") ==
        OffsetRange{{3}, {17}});
  for (const char* text : {"", "the disk is full", ") are damaged", "[) are damaged",
                           "[3, ) are damaged", "[7, 3) are damaged"})
    CHECK_FALSE(legacy::damaged_offsets(text));
}

}  // namespace
}  // namespace varve::cluster::routing
