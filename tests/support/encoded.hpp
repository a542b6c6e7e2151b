// Encoded batches for tests of Log::submit and Reader::next_batch.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/run_codec.hpp"

namespace varve::test {

constexpr auto app_codec = static_cast<CodecId>(128);

// Decodes run lengths, and fails if the log asks it to compress.
class DecodeOnlyCodec final : public RunCodec {
 public:
  DecodeOnlyCodec() : RunCodec(app_codec) {}
  bool can_compress() const noexcept override { return false; }
  Result<std::size_t> compress(Bytes, std::span<std::byte>, int) const override {
    return Error(Errc::invalid_argument, "compress() of a codec that only decodes");
  }
};

inline Options with_app_codec(Options options = small_log()) {
  options.codecs.push_back(std::make_shared<DecodeOnlyCodec>());
  return options;
}

// Owns the bytes of an EncodedBatch. Record i has the timestamp base_ms + i.
class Encoded {
 public:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  explicit Encoded(const Pairs& pairs, std::int64_t base_ms = 5000) {
    const Timestamp base{std::chrono::milliseconds(base_ms)};
    std::vector<Record> records;
    records.reserve(pairs.size());
    for (const auto& [key, value] : pairs)
      records.push_back(
          {bytes(key), bytes(value), {}, base + std::chrono::milliseconds(records.size())});
    std::vector<std::byte> native(native_body_size(records, base));
    REQUIRE(write_native_body(records, base, native) == native.size());
    bytes_.resize(2 * native.size());
    bytes_.resize(RunCodec().compress(native, bytes_, 0).value());
    batch_ = {app_codec, static_cast<std::uint32_t>(records.size()),
              static_cast<std::uint32_t>(native.size()), base, *records.back().timestamp};
  }

  EncodedBatch batch() const {
    EncodedBatch batch = batch_;
    batch.bytes = bytes_;
    return batch;
  }

  Result<void> submit(Log& log, Ack ack = Ack::os, SubmitHandler done = {}) const {
    const EncodedBatch one = batch();
    return log.submit({&one, 1}, log.end_offset(), ack, std::move(done));
  }

 private:
  EncodedBatch batch_{};
  std::vector<std::byte> bytes_;
};

}  // namespace varve::test
