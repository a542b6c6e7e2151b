// EncodedFrames: the batches of one Log::submit as frame bodies, built before any lock is taken.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "varve/batch_view.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/store/encrypted_body.hpp"
#include "varve/detail/store/native_body.hpp"

namespace varve::inline v0::detail {

// A complete frame body with what the frame header and the index need to know about it.
struct FrameBody {
  Bytes bytes{};
  std::uint64_t check = 0;
  std::uint32_t records = 0;
  std::uint8_t flags = 0;
  std::int64_t newest_ms = no_time;
  std::uint64_t native_bytes = 0;  // before compression; 0 if no codec was used
  Bytes head{};                    // if not empty, the body is this followed by `bytes`

  std::size_t size() const noexcept { return head.size() + bytes.size(); }
  bool is_plain() const noexcept { return flags == 0; }
};

class EncodedFrames {
 public:
  // Validates and copies the batches, or encrypts them if there is a `cipher`. With `may_borrow`,
  // large ones stay where they are, behind a FrameBody::head. The result is valid until the next call.
  Result<std::span<const FrameBody>> build(std::span<const EncodedBatch> batches, Codecs codecs,
                                           std::uint32_t body_bytes_max,
                                           const Cipher* cipher = nullptr,
                                           bool may_borrow = false) {
    const auto copied = [&](const EncodedBatch& batch) {
      constexpr std::size_t borrowed_bytes_min = 32u << 10;
      return may_borrow && cipher == nullptr && batch.bytes.size() >= borrowed_bytes_min
                 ? Bytes()
                 : batch.bytes;
    };
    if (batches.empty()) return Error(Errc::invalid_argument, "submit needs at least one batch");
    std::size_t total = 0;
    for (std::size_t i = 0; i < batches.size(); ++i) {
      VARVE_TRY(check(batches[i], i, codecs, body_bytes_max));
      const std::size_t size = copied(batches[i]).size();
      total +=
          cipher != nullptr ? encrypted_body_bytes(*cipher, size) : compressed_prefix_bytes + size;
    }
    if (buffer_.size() < total) buffer_.resize(total);
    frames_.clear();
    std::byte* at = buffer_.data();
    for (const EncodedBatch& batch : batches) {
      const std::int64_t newest_ms = batch.max_timestamp.time_since_epoch().count();
      std::array<std::byte, compressed_prefix_bytes> prefix{};
      store_compressed_prefix(
          prefix.data(),
          {batch.codec, batch.native_bytes, batch.base_time.time_since_epoch().count(), newest_ms});
      const std::span<std::byte> rest(at, buffer_.data() + total);
      VARVE_TRY_ASSIGN(
          const Bytes body,
          cipher != nullptr
              ? encrypt_body(*cipher, prefix, batch.bytes, rest)
              : Result<Bytes>(Bytes(at, put_bytes(put_bytes(at, prefix), copied(batch)))));
      if (!parse_compressed_prefix(body, batch.records))
        return refuse(Errc::invalid_argument, frames_.size(),
                      std::to_string(batch.records) + " records cannot have " +
                          std::to_string(batch.native_bytes) +
                          " native_bytes; pass at least one record, and use native_body_size()");
      FrameBody frame{body, 0, batch.records, flag_compressed, newest_ms, batch.native_bytes};
      if (copied(batch).size() != batch.bytes.size())
        frame.head = std::exchange(frame.bytes, batch.bytes);
      frame.check = frame.head.empty() ? checksum(body) : joined_checksum(frame.head, frame.bytes);
      frames_.push_back(frame);
      at += body.size();
    }
    return std::span<const FrameBody>(frames_);
  }

  std::size_t kept_bytes() const noexcept {
    return buffer_.capacity() + frames_.capacity() * sizeof(FrameBody);
  }

 private:
  static Error refuse(Errc code, std::size_t index, const std::string& why) {
    return {code, "batch " + std::to_string(index + 1) + ": " + why};
  }

  static Result<void> check(const EncodedBatch& batch, std::size_t index, Codecs codecs,
                            std::uint32_t body_bytes_max) {
    if (batch.codec == CodecId{} || find_codec(codecs, batch.codec) == nullptr)
      return refuse(Errc::invalid_argument, index,
                    "codec " + std::to_string(static_cast<unsigned>(batch.codec)) +
                        " is unknown; add a codec with that id (not 0) to Options::codecs");
    const std::uint64_t size = compressed_prefix_bytes + batch.bytes.size();
    if (size <= body_bytes_max) return {};
    return refuse(Errc::batch_too_large, index,
                  "it needs " + std::to_string(size) + " bytes and the limit is " +
                      std::to_string(body_bytes_max) +
                      "; split it or raise Options::batch_bytes_max");
  }

  std::vector<std::byte> buffer_;
  std::vector<FrameBody> frames_;
};

}  // namespace varve::inline v0::detail
