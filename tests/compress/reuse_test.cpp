// Codecs reuse their working memory. No call may affect the next.
#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "support/log_tools.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::test {
namespace {

std::vector<std::byte> compress_text(const Codec& codec, const std::string& plain) {
  std::vector<std::byte> out(codec.compressed_bytes_max(plain.size()));
  out.resize(codec.compress(bytes(plain), out, codec.levels().default_level).value());
  return out;
}

// "hello" as other producers send it: an LZ4 frame need not state its size, and varve's always do.
std::vector<std::byte> hello_frame(const Codec& codec) {
  if (codec.id() != CodecId::lz4) return compress_text(codec, "hello");
  const std::string frame("\x04\x22\x4d\x18\x60\x40\x82\x05\x00\x00\x80hello\x00\x00\x00\x00", 20);
  return {bytes(frame).begin(), bytes(frame).end()};
}

TEST_CASE("codecs: a call that stops within a frame does not affect the next", "[compress]") {
  Random random(1);
  const std::string large = random.text(300'000);
  for (const auto& codec : compress::all_codecs()) {
    CAPTURE(to_text(codec->id()));
    const std::vector<std::byte> whole = compress_text(*codec, large);
    std::vector<std::byte> garbled = whole;
    std::fill(garbled.begin() + 100'000, garbled.end(), std::byte{0xFF});
    const auto stop_then_decompress = [&](Bytes in, std::size_t room) {
      CAPTURE(in.size(), room);
      std::vector<std::byte> out(room);
      const auto stopped = codec->decompress(in, out);
      CHECK_FALSE((stopped.has_value() && stopped->has_value()));
      out.assign(5, std::byte{0});
      const auto next = codec->decompress(hello_frame(*codec), out);
      REQUIRE(next.has_value());
      CHECK(text(out) == "hello");
    };
    for (const std::size_t room : {0U, 1U, 70'000U, 299'999U}) stop_then_decompress(whole, room);
    for (const std::size_t size : {std::size_t{5}, std::size_t{20}, whole.size() - 1})
      stop_then_decompress(Bytes(whole).first(size), large.size());
    stop_then_decompress(garbled, large.size());
  }
}

}  // namespace
}  // namespace varve::test
