// A Kafka client that uses almost no CPU time, so that the machine's CPU time is the broker's.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "support/wide_request.hpp"

namespace bench {

// One connection for one topic. One thread may send while another receives.
class RawClient {
 public:
  RawClient(std::uint16_t port, std::string topic)
      : socket_(connect_to(port)), topic_(std::move(topic)) {}

  void send(std::string_view request) const { socket_.send(request); }

  // Receives the response to a produce_request(). Its batches of `records` records must have been
  // stored at `ends`, or later if the partitions are `shared` with other writers. Advances `ends`.
  void acknowledge(std::int64_t records, Offsets& ends, bool shared = false) {
    FieldReader in = receive();
    for (std::int32_t left = partition_count(in); left > 0; --left) {
      std::int64_t& end = ends.at(read_partition(in));
      const auto offset = in.read<std::int64_t>();
      require(shared ? offset >= end : offset == end, "a batch has the wrong offset");
      end = offset + records;
      in.take(8);  // append time
    }
  }

  // Fetches every record from `next` to `ends`, 16 partitions at a time. Returns the batches' size.
  std::uint64_t read(Offsets next, const Offsets& ends) {
    std::uint64_t bytes = 0;
    for (Offsets wanted;;) {
      std::erase_if(wanted, [&](const auto& one) { return one.second >= ends.at(one.first); });
      while (wanted.size() < 16 && !next.empty()) wanted.insert(next.extract(next.begin()));
      if (wanted.empty()) return bytes;
      const std::uint64_t before = bytes;
      fetch(wanted, 1 << 20, [&](std::int32_t partition, const Batch& batch) {
        require(batch.offset == wanted.at(partition), "a record is missing");
        wanted[partition] += batch.records;
        bytes += batch.bytes;
      });
      require(bytes > before, "acknowledged records cannot be fetched");
    }
  }

  // With ListOffsets version 1.
  std::int64_t start_offset(std::int32_t partition) {
    constexpr std::int64_t earliest = -2;
    send(sized<4>(request_header(2, 1) + fixed<4>(-1) + fixed<4>(1) + sized<2>(topic_) +
                  fixed<4>(1) + fixed<4>(partition) + fixed<8>(earliest)));
    FieldReader in = receive();
    require(partition_count(in) == 1 && read_partition(in) == partition, "a partition is missing");
    in.take(8);  // timestamp
    return in.read<std::int64_t>();
  }

  // The offset of the first batch that compaction has left in partition 0.
  std::int64_t first_offset() {
    std::optional<std::int64_t> first;
    fetch({{0, 0}}, 1, [&](std::int32_t, const Batch& batch) {
      if (!first) first = batch.offset;
    });
    return first.value_or(0);
  }

 private:
  struct Batch {
    std::int64_t offset;
    std::int32_t records;
    std::size_t bytes;
  };

  // Version 4. Calls `visit(partition, batch)` for each complete batch.
  template <class Visit>
  void fetch(const Offsets& from, std::int32_t partition_bytes_max, Visit visit) {
    // Replica id, wait in ms, minimum and maximum size, isolation level.
    std::string body =
        fixed<4>(-1) + fixed<4>(5000) + fixed<4>(1) + fixed<4>(50 << 20) + fixed<1>(0);
    body += fixed<4>(1) + sized<2>(topic_) + fixed<4>(std::ssize(from));
    for (const auto& [partition, offset] : from)
      body += fixed<4>(partition) + fixed<8>(offset) + fixed<4>(partition_bytes_max);
    send(sized<4>(request_header(1, 4) + body));
    FieldReader in = receive();
    in.take(4);  // throttle time
    for (std::int32_t left = partition_count(in); left > 0; --left) {
      const std::int32_t partition = read_partition(in);
      in.take(16);  // high watermark, last stable offset
      require(in.read<std::int32_t>() <= 0, "a transaction was aborted");
      auto rest = in.take(static_cast<std::size_t>(std::max(0, in.read<std::int32_t>())));
      while (const auto batch = first_batch(rest)) {
        visit(partition, *batch);
        rest.remove_prefix(batch->bytes);
      }
    }
  }

  // Kafka may end a response in the middle of a batch.
  static std::optional<Batch> first_batch(std::string_view batches) {
    constexpr std::size_t header_bytes = 61;  // ends with the number of records
    if (batches.size() < header_bytes) return std::nullopt;
    FieldReader in(batches);
    const auto offset = in.read<std::int64_t>();
    const std::size_t bytes = 12 + std::size_t{in.read<std::uint32_t>()};
    if (batches.size() < bytes) return std::nullopt;
    return Batch{offset, FieldReader(batches.substr(header_bytes - 4)).read<std::int32_t>(), bytes};
  }

  static std::int32_t partition_count(FieldReader& in) {
    require(in.read<std::int32_t>() == 1, "a response lacks the topic");
    in.skip_string();
    return in.read<std::int32_t>();
  }

  static std::int32_t read_partition(FieldReader& in) {
    const auto partition = in.read<std::int32_t>();
    if (const auto error = in.read<std::int16_t>(); error != 0)
      fail("partition " + std::to_string(partition) + " returned error " + std::to_string(error));
    return partition;
  }

  FieldReader receive() {
    FieldReader in = receive_bytes(receive_bytes(4).read<std::uint32_t>());
    in.take(4);  // correlation id
    return in;
  }

  FieldReader receive_bytes(std::size_t size) {
    if (buffer_.size() < size) buffer_.resize(size);
    require(socket_.receive({buffer_.data(), size}), "the broker closed the connection");
    return FieldReader({buffer_.data(), size});
  }

  Socket socket_;
  std::string topic_;
  std::string buffer_;
};

}  // namespace bench
