// BatchEncoder: validates, measures, encodes and compresses the records of an append. It needs no
// lock, so concurrent appends do this work in parallel.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "varve/detail/append/encoded_frames.hpp"
#include "varve/detail/base/thread_buffer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/segment/segment_writer.hpp"
#include "varve/detail/store/batch_packer.hpp"
#include "varve/options.hpp"
#include "varve/replicator.hpp"

namespace varve::inline v0::detail {

// Records that are within the limits, with their encoded sizes.
struct MeasuredBatch {
  std::span<const Record> records{};
  std::span<const RecordSize> sizes{};
  std::uint64_t bytes = 0;  // the sum of the sizes

  std::uint32_t count() const noexcept { return static_cast<std::uint32_t>(records.size()); }
};

// Thread-safe. The options must outlive it.
class BatchEncoder {
 public:
  // With `lacks_cipher` it refuses all records.
  explicit BatchEncoder(const Options& options, bool lacks_cipher = false)
      : options_(options),
        cipher_(encrypting(options.cipher)),
        lacks_cipher_(lacks_cipher),
        is_plain_(!options.compression.codec && cipher_ == nullptr && !lacks_cipher),
        body_bytes_max_(greatest_body(options)),
        own_frame_bytes_(std::min(32u << 10, options.segment_bytes / 4)) {}

  // Validates and measures the records, and returns use(MeasuredBatch).
  template <class Use>
  Result<OffsetRange> with_measured(std::span<const Record> records, bool needs_keys,
                                    const Use& use) const {
    if (lacks_cipher()) [[unlikely]]
      return check_cipher().error();
    if (needs_keys) VARVE_TRY(check_keys(records));
    if (records.size() == 1) {
      const RecordSize size = measure(records[0]);
      if (body_size(size.total, 1) > body_bytes_max_) return too_large(1, 1, size.total);
      return use(MeasuredBatch{records, {&size, 1}, size.total});
    }
    ThreadBuffer<std::vector<RecordSize>> sizes;
    VARVE_TRY_ASSIGN(const std::uint64_t bytes, measure_all(records, *sizes));
    return use(MeasuredBatch{records, *sizes, bytes});
  }

  // For a replica with a cipher, before its first append. `key_status` fails while it lacks keys.
  void propose_with(const Cipher& cipher, std::function<Result<void>()> key_status) {
    if (cipher_ != nullptr) cipher_ = &cipher;
    key_status_ = std::move(key_status);
  }

  Result<void> check_cipher() const {
    if (key_status_) return key_status_();
    return lacks_cipher() ? missing_cipher("the log is") : Result<void>();
  }
  bool lacks_cipher() const noexcept { return lacks_cipher_.load(std::memory_order_relaxed); }
  // For a replica without a cipher that has received encrypted data.
  void note_missing_cipher() noexcept { lacks_cipher_.store(true, std::memory_order_relaxed); }
  bool encrypts() const noexcept { return cipher_ != nullptr; }

  // Returns how an append is to be compressed, or null if it is not.
  const Compression* compression_of(const AppendOptions& append) const noexcept {
    const Compression* how =
        append.compression != nullptr ? append.compression : &options_.compression;
    return how->codec ? how : nullptr;
  }

  Result<void> check_compression(const Compression& how) const {
    if (find_codec(options_.codecs, how.codec->id()) == nullptr)
      return Error(Errc::invalid_argument,
                   "AppendOptions::compression: " + std::string(to_text(how.codec->id())) +
                       " is not among Options::codecs; add it there and reopen the log");
    return check_level(how);
  }

  // Whether encoding the batch again costs more than a frame of its own, if it does not compress.
  bool is_large(const MeasuredBatch& batch) const noexcept {
    return batch.bytes >= own_frame_bytes_;
  }

  // Whether a single record of that size is within the limit, and the log neither compresses
  // nor encrypts.
  bool stays_plain(const RecordSize& size) const noexcept {
    return is_plain_ && body_size(size.total, 1) <= body_bytes_max_;
  }

  // Encodes the batch as a frame body that borrows from `packer`. `how` is null or has passed
  // check_compression(). Returns nullopt if the batch is not large and compression does not help.
  // `base_time_ms` is the frame's append time; records without a timestamp get `timestamp_ms`.
  Result<std::optional<FrameBody>> encode_frame(BatchPacker& packer, const MeasuredBatch& batch,
                                                const Compression* how, std::int64_t base_time_ms,
                                                std::int64_t timestamp_ms) const {
    if (encrypts()) {
      VARVE_TRY_ASSIGN(const bool compressed, pack_with_prefix(packer, batch, how, timestamp_ms));
      return std::optional(FrameBody{packer.body(), packer.check(), batch.count(), flag_compressed,
                                     packer.newest_ms(), compressed ? packer.native_bytes() : 0});
    }
    if (how == nullptr) {
      packer.pack_plain(batch.records, batch.sizes, batch.bytes, base_time_ms, timestamp_ms);
    } else {
      VARVE_TRY_ASSIGN(const bool smaller,
                       packer.pack(*how, batch.records, batch.sizes, batch.bytes, timestamp_ms));
      if (!smaller && !is_large(batch)) return std::optional<FrameBody>();
      if (!smaller && timestamp_ms != base_time_ms)
        return encode_frame(packer, batch, nullptr, base_time_ms, timestamp_ms);
      if (!smaller) packer.stay_plain();
    }
    FrameBody body{packer.body(), packer.check(), batch.count(), 0, packer.newest_ms()};
    if (!packer.is_plain()) {
      body.flags = flag_compressed;
      body.native_bytes = packer.native_bytes();
    }
    return std::optional(body);
  }

  // Encodes the batch as an entry for a Replicator, which borrows from `packer`. The body carries
  // its own base time, so every replica stores the same bytes.
  Result<ReplicaEntry> encode_entry(BatchPacker& packer, const MeasuredBatch& batch,
                                    const Compression* how, std::int64_t base_time_ms) const {
    VARVE_TRY(check_cipher());
    if (how != nullptr) VARVE_TRY(check_compression(*how));
    VARVE_TRY(pack_with_prefix(packer, batch, how, base_time_ms));
    return ReplicaEntry{{}, batch.count(), packer.check(), packer.body()};
  }

  // Validates the batches of Log::submit and returns frame bodies that borrow from `buffer`.
  Result<std::span<const FrameBody>> wrap(EncodedFrames& buffer,
                                          std::span<const EncodedBatch> batches) const {
    VARVE_TRY(check_cipher());
    return buffer.build(batches, options_.codecs, body_bytes_max_, cipher_,
                        /*may_borrow=*/!options_.replicator);
  }

 private:
  // Makes a body that carries its own base time. Returns whether it is compressed.
  Result<bool> pack_with_prefix(BatchPacker& packer, const MeasuredBatch& batch,
                                const Compression* how, std::int64_t base_time_ms) const {
    bool smaller = false;
    if (how != nullptr && batch.bytes >= BatchPacker::native_bytes_min) {
      VARVE_TRY_ASSIGN(smaller,
                       packer.pack(*how, batch.records, batch.sizes, batch.bytes, base_time_ms));
    }
    if (!smaller) packer.pack_stored(batch.records, batch.sizes, batch.bytes, base_time_ms);
    if (encrypts()) VARVE_TRY(packer.encrypt(*cipher_));
    return smaller;
  }

  static std::uint32_t greatest_body(const Options& options) noexcept {
    constexpr std::uint32_t usual = 16u << 20;
    std::uint32_t fits = body_bytes_max(options.segment_bytes);
    if (const Cipher* const cipher = encrypting(options.cipher))
      fits -= static_cast<std::uint32_t>(encrypted_body_bytes(*cipher, 0));
    else if (options.replicator)
      fits -= compressed_prefix_bytes;  // see encode_entry()
    return std::min(options.batch_bytes_max.value_or(usual), fits);
  }

  // Compaction could never remove a record without a key.
  static Result<void> check_keys(std::span<const Record> records) {
    const auto found = std::find_if(records.begin(), records.end(),
                                    [](const Record& record) { return !record.key; });
    if (found == records.end()) return {};
    return Error(Errc::invalid_argument,
                 "record " + std::to_string(found - records.begin() + 1) + " of " +
                     std::to_string(records.size()) +
                     " has no key; set a key, or turn off Options::compaction");
  }

  Result<std::uint64_t> measure_all(std::span<const Record> records,
                                    std::vector<RecordSize>& sizes) const {
    if (records.empty())
      return Error(Errc::invalid_argument, "the batch has no records; append at least one");
    sizes.clear();
    std::uint64_t bytes = 0;
    for (const Record& record : records) {
      sizes.push_back(measure(record));
      bytes += sizes.back().total;
      if (bytes > body_bytes_max_ || body_size(bytes, sizes.size()) > body_bytes_max_)
        return too_large(sizes.size(), records.size(), bytes);
    }
    return bytes;
  }

  [[gnu::cold]] Error too_large(std::size_t record, std::size_t records,
                                std::uint64_t bytes) const {
    return {Errc::batch_too_large,
            "record " + std::to_string(record) + " of " + std::to_string(records) +
                " brings the batch to " + std::to_string(body_size(bytes, record)) +
                " encoded bytes; the limit is " + std::to_string(body_bytes_max_) +
                "; append less at once, or raise Options::batch_bytes_max and "
                "Options::segment_bytes"};
  }

  const Options& options_;
  std::function<Result<void>()> key_status_;
  const Cipher* cipher_;
  std::atomic<bool> lacks_cipher_;
  const bool is_plain_;
  const std::uint32_t body_bytes_max_;
  const std::uint64_t own_frame_bytes_;
};

}  // namespace varve::inline v0::detail
