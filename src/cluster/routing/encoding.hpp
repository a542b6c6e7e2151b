// The encoding of requests between nodes: big-endian numbers, and a 32-bit count before strings and
// lists. A struct is its members in the order that its fields() function gives.
#pragma once

#include <algorithm>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "stream/api/groups.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/transactions.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::cluster::routing {

class Encoder {
 public:
  template <class... T>
  void operator()(const T&... values) {
    (put(values), ...);
  }

  stream::Buffer take() { return std::move(out_); }

 private:
  template <class T>
  void put(const T& value) {
    if constexpr (std::same_as<T, bool>) {
      put(static_cast<std::uint8_t>(value));
    } else if constexpr (std::is_enum_v<T>) {
      put(static_cast<std::underlying_type_t<T>>(value));
    } else if constexpr (std::integral<T>) {
      out_.resize(out_.size() + sizeof(T));
      stream::store_be(out_.data() + out_.size() - sizeof(T), value);
    } else {
      fields(*this, const_cast<T&>(value));  // one list of fields serves both directions
    }
  }
  void put(const Bytes& value) {
    put(static_cast<std::uint32_t>(value.size()));
    out_.insert(out_.end(), value.begin(), value.end());
  }
  void put(const std::string& value) { put(bytes(value)); }
  void put(const stream::Buffer& value) { put(Bytes(value)); }
  void put(const stream::Millis& value) { put(std::int64_t{value.count()}); }
  void put(const stream::Uuid& value) {
    for (const std::uint8_t byte : value) put(byte);
  }
  template <class T>
  void put(const std::optional<T>& value) {
    put(value.has_value());
    if (value) put(*value);
  }
  template <class T>
  void put(const std::vector<T>& values) {
    put(static_cast<std::uint32_t>(values.size()));
    for (const T& value : values) put(value);
  }

  stream::Buffer out_;
};

// Allocates only for elements that are present. Decoded Bytes borrow from the input.
class Decoder {
 public:
  explicit Decoder(Bytes in) : in_(text(in)) {}

  template <class... T>
  void operator()(T&... values) {
    (get(values), ...);
  }

  bool ok() const { return in_.ok(); }
  bool done() const { return in_.done(); }
  void fail() { in_.fail(); }

 private:
  static bool is_valid(stream::Errc) { return true; }
  static bool is_valid(Ack value) { return value <= Ack::quorum; }
  static bool is_valid(stream::Isolation value) {
    return value <= stream::Isolation::read_committed;
  }
  static bool is_valid(stream::GroupState value) { return value <= stream::GroupState::dead; }
  static bool is_valid(stream::RewindRequest::Loss value) {
    return value <= stream::RewindRequest::Loss::certain;
  }
  static bool is_valid(stream::TransactionState value) {
    return value <= stream::TransactionState::complete_abort;
  }

  template <class T>
  void get(T& value) {
    if constexpr (std::same_as<T, bool>) {
      value = in_.flag();
    } else if constexpr (std::is_enum_v<T>) {
      std::underlying_type_t<T> number{};
      get(number);
      value = static_cast<T>(number);
      if (!is_valid(value)) in_.fail();
    } else if constexpr (std::integral<T>) {
      const std::string_view taken = in_.raw(sizeof(T));
      value = in_.ok() ? stream::load_be<T>(bytes(taken).data()) : T{};
    } else {
      fields(*this, value);
    }
  }
  void get(Bytes& value) { value = bytes(in_.raw(in_.count())); }
  void get(std::string& value) { value = in_.string(); }
  void get(stream::Buffer& value) {
    const Bytes taken = bytes(in_.raw(in_.count()));
    value.assign(taken.begin(), taken.end());
  }
  void get(stream::Millis& value) {
    constexpr stream::Millis longest = std::chrono::hours(100 * 366 * 24);  // no clock overflows
    value = std::clamp(stream::Millis(in_.i64()), -longest, longest);
  }
  void get(stream::Uuid& value) { value = in_.uuid(); }
  template <class T>
  void get(std::optional<T>& value) {
    value.reset();
    if (in_.flag()) get(value.emplace());
  }
  template <class T>
  void get(std::vector<T>& values) {
    values.clear();
    for (std::size_t left = in_.count(); left > 0 && in_.ok(); --left) get(values.emplace_back());
  }

  stream::WireReader in_;
};

// A change to any of these lists needs a new protocol version.
void fields(auto& io, stream::Status& v) { io(v.code, v.message); }
void fields(auto& io, stream::TopicPartition& v) { io(v.topic, v.partition); }
void fields(auto& io, stream::ProducerId& v) { io(v.id, v.epoch); }
void fields(auto& io, stream::ProduceRequest& v) { io(v.to, v.batch, v.ack, v.allow_zstd); }
void fields(auto& io, stream::RecordError& v) { io(v.index, v.message); }
void fields(auto& io, stream::ProduceResult& v) {
  io(v.status, v.base_offset, v.log_append_time, v.log_start_offset, v.record_errors);
}
void fields(auto& io, stream::FetchPartition& v) {
  io(v.from, v.offset, v.bytes_max, v.leader_epoch);
}
void fields(auto& io, stream::FetchRequest& v) {
  io(v.partitions, v.isolation, v.wait, v.bytes_min, v.bytes_max);
}
void fields(auto& io, stream::AbortedTransaction& v) {
  io(v.producer_id, v.first_offset, v.marker_offset);
}
void fields(auto& io, stream::FetchedPartition& v) {
  io(v.status, v.high_watermark, v.last_stable_offset, v.log_start_offset, v.aborted, v.batches);
}
void fields(auto& io, stream::ListOffsetRequest& v) {
  io(v.of, v.timestamp, v.isolation, v.leader_epoch);
}
void fields(auto& io, stream::OffsetResult& v) {
  io(v.status, v.offset, v.timestamp, v.leader_epoch);
}
void fields(auto& io, stream::ProducerDescription& v) {
  io(v.producer, v.last_sequence, v.last_timestamp, v.coordinator_epoch,
     v.transaction_first_offset);
}
void fields(auto& io, stream::PartitionDescription& v) {
  io(v.id, v.status, v.log_start_offset, v.high_watermark, v.last_stable_offset, v.size_bytes,
     v.folder, v.records_in, v.bytes_in, v.bytes_out, v.producers);
}
void fields(auto& io, stream::MemberRef& v) {
  io(v.group, v.generation, v.member_id, v.instance_id);
}
void fields(auto& io, stream::GroupProtocol& v) { io(v.name, v.metadata); }
void fields(auto& io, stream::JoinRequest& v) {
  io(v.member, v.client_id, v.client_host, v.session_timeout, v.rebalance_timeout, v.protocol_type,
     v.protocols, v.require_member_id, v.can_skip_assignment, v.in_process);
}
void fields(auto& io, stream::JoinedMember& v) { io(v.member_id, v.instance_id, v.metadata); }
void fields(auto& io, stream::JoinResult& v) {
  io(v.error, v.generation, v.protocol_type, v.protocol, v.leader, v.member_id, v.skip_assignment,
     v.members);
}
void fields(auto& io, stream::MemberAssignment& v) { io(v.member_id, v.assignment); }
void fields(auto& io, stream::SyncRequest& v) {
  io(v.member, v.protocol_type, v.protocol, v.assignments);
}
void fields(auto& io, stream::SyncResult& v) {
  io(v.error, v.protocol_type, v.protocol, v.assignment);
}
void fields(auto& io, stream::LeavingMember& v) { io(v.member_id, v.instance_id); }
void fields(auto& io, stream::ItemErrors& v) { io(v.error, v.items); }
void fields(auto& io, stream::MemberDescription& v) {
  io(v.member_id, v.instance_id, v.client_id, v.client_host, v.metadata, v.assignment);
}
void fields(auto& io, stream::GroupDescription& v) {
  io(v.group, v.error, v.state, v.protocol_type, v.protocol, v.generation, v.members);
}
void fields(auto& io, stream::CommittedOffset& v) {
  io(v.partition, v.offset, v.leader_epoch, v.metadata, v.error);
}
void fields(auto& io, stream::CommitRequest& v) {
  io(v.member, v.offsets, v.transactional_id, v.producer);
}
void fields(auto& io, stream::RewindRequest& v) {
  io(v.partition, v.topic_id, v.end, v.loss, v.recoveries);
}
void fields(auto& io, stream::FetchOffsetsRequest& v) {
  io(v.group, v.partitions, v.require_stable);
}
void fields(auto& io, stream::FetchOffsetsResult& v) { io(v.error, v.offsets); }
void fields(auto& io, stream::InitProducerRequest& v) {
  io(v.transactional_id, v.transaction_timeout, v.current);
}
void fields(auto& io, stream::InitProducerResult& v) { io(v.status, v.producer); }
void fields(auto& io, stream::TransactionRef& v) { io(v.transactional_id, v.producer); }
void fields(auto& io, stream::TransactionDescription& v) {
  io(v.transactional_id, v.error, v.state, v.producer, v.timeout, v.start_time, v.partitions);
}
template <class T>
void fields(auto& io, stream::Listing<T>& v) {
  io(v.error, v.items);
}

}  // namespace varve::inline v0::cluster::routing
