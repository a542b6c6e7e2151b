// Encrypts and decrypts the state of a checkpoint. The file stores and transfers the result like any
// state, so only the application's own reads and writes need the key.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "varve/checkpoint.hpp"
#include "varve/cipher.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/checkpoint/checkpoint_format.hpp"
#include "varve/detail/store/encrypted_body.hpp"

namespace varve::inline v0::detail {

inline constexpr std::size_t encrypted_chunk_text_bytes =
    encrypted_chunk_bytes - Cipher::overhead_bytes_max;

// Binds a chunk to its place in its checkpoint, and marks the last one.
inline std::array<std::byte, 25> chunk_identity(const CheckpointMeta& meta, std::uint64_t chunk,
                                                bool last) noexcept {
  std::array<std::byte, 25> bytes{};
  store_le(bytes.data(), meta.offset);
  store_le(bytes.data() + 8, meta.time_ms);
  store_le(bytes.data() + 16, chunk);
  bytes.back() = last ? std::byte{1} : std::byte{0};
  return bytes;
}

// One thread at a time. `cipher` and `output` outlive it.
class EncryptingWriter final : public CheckpointWriter {
 public:
  EncryptingWriter(const Cipher& cipher, const CheckpointMeta& meta, CheckpointWriter& output)
      : cipher_(cipher), meta_(meta), output_(output) {
    text_.reserve(encrypted_chunk_text_bytes);
  }

  Result<void> write(AnyBytes data) override {
    while (status_ && !data.empty()) {
      // A full chunk waits for more data, because it may be the last.
      if (text_.size() == encrypted_chunk_text_bytes) flush(false);
      const Bytes piece =
          data.first(std::min(data.size(), encrypted_chunk_text_bytes - text_.size()));
      text_.insert(text_.end(), piece.begin(), piece.end());
      data = data.subspan(piece.size());
    }
    return status_;
  }

  Result<void> finish() {
    if (status_) flush(true);
    return status_;
  }

 private:
  // An exception counts as a failure too: the caller may catch it and go on.
  void flush(bool last) {
    status_ = Error(std::make_error_code(std::errc::not_enough_memory));
    chunk_.assign(text_.size() + Cipher::overhead_bytes_max, std::byte{0});
    const auto message = std::span(chunk_).first(text_.size() + cipher_.overhead_bytes());
    status_ = cipher_.encrypt(text_, chunk_identity(meta_, chunks_++, last), message).and_then([&] {
      return output_.write(chunk_);
    });
    text_.clear();
  }

  const Cipher& cipher_;
  const CheckpointMeta meta_;
  CheckpointWriter& output_;
  std::vector<std::byte> text_, chunk_;
  std::uint64_t chunks_ = 0;
  Result<void> status_{};
};

// One thread at a time. After an error, such as a null `cipher`, every read returns it.
class DecryptingSource final : public CheckpointReader::Source {
 public:
  DecryptingSource(std::shared_ptr<const Cipher> cipher, const CheckpointMeta& meta,
                   CheckpointReader stored)
      : cipher_(std::move(cipher)), meta_(meta), stored_(std::move(stored)) {}

  Result<Bytes> next() override {
    VARVE_TRY(status_);
    if (position_ == meta_.bytes && position_ > 0) return Bytes();
    status_ = Error(std::make_error_code(std::errc::not_enough_memory));
    status_ = decrypt_chunk();
    VARVE_TRY(status_);
    return Bytes(text_);
  }

 private:
  Result<void> decrypt_chunk() {
    if (!cipher_) return missing_cipher(meta_.name() + " is");
    chunk_.resize(encrypted_chunk_bytes);
    VARVE_TRY_ASSIGN(const std::size_t size, stored_.read(chunk_));
    if (size < Cipher::overhead_bytes_max)
      return damage_error(meta_.name(), "the encrypted state ends within a chunk");
    const auto identity =
        chunk_identity(meta_, position_ / encrypted_chunk_bytes, position_ + size == meta_.bytes);
    position_ += size;
    text_.resize(size - Cipher::overhead_bytes_max);
    const Bytes message = Bytes(chunk_).first(text_.size() + cipher_->overhead_bytes());
    const auto decrypted = cipher_->decrypt(message, identity, text_);
    if (decrypted) return {};
    return with_cause(prefixed(meta_.name() + " cannot be decrypted: ", decrypted.error()),
                      Cause::key);
  }

  const std::shared_ptr<const Cipher> cipher_;
  const CheckpointMeta meta_;
  CheckpointReader stored_;
  std::vector<std::byte> chunk_, text_;
  std::uint64_t position_ = 0;  // in the stored state
  Result<void> status_{};
};

}  // namespace varve::inline v0::detail
