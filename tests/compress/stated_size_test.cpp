// The uncompressed size that a frame states, against what its codec produces.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "support/catch.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/store/native_body.hpp"

namespace varve::test {
namespace {

Result<detail::NativeBody> read_with_stated_size(const Codec& codec, Bytes native,
                                                 std::uint32_t stated,
                                                 std::vector<std::byte>& scratch) {
  constexpr std::size_t prefix = detail::compressed_prefix_bytes;
  std::vector<std::byte> body(prefix + codec.compressed_bytes_max(native.size()));
  detail::store_compressed_prefix(body.data(), {codec.id(), stated});
  const int level = std::min(1, codec.levels().max);
  body.resize(prefix + codec.compress(native, std::span(body).subspan(prefix), level).value());
  const detail::Frame frame{.state = detail::FrameState::sealed, .body = body, .count = 1};
  return detail::decompress_body(frame, "a.log", compress::all_codecs(), scratch);
}

TEST_CASE("stated size: a false one takes little memory, and a large true one is read",
          "[compress]") {
  constexpr std::uint32_t size = 17u << 20;
  const std::string large(size, 'x');
  for (const auto& codec : compress::all_codecs()) {
    CAPTURE(to_text(codec->id()));
    std::vector<std::byte> scratch;
    const auto forged =
        read_with_stated_size(*codec, bytes("small"), detail::segment_bytes_limit, scratch);
    REQUIRE_FALSE(forged.has_value());
    CHECK(forged.error() == Errc::corrupt);
    CHECK(scratch.size() <= 4u << 20);
    const auto read = read_with_stated_size(*codec, bytes(large), size, scratch);
    CHECK((text(read.value().bytes) == large));
  }
}

}  // namespace
}  // namespace varve::test
