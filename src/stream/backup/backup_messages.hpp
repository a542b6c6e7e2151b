// The messages of a backup. docs/internals/backup.md describes their order.
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "stream/api/backups.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

inline constexpr std::size_t backup_steps_max = 500;  // in one BackupRequest
inline constexpr std::size_t backup_chunk_bytes = 1u << 20;
inline constexpr Millis backup_lease = std::chrono::minutes(1);
inline constexpr Millis backup_pause_max = std::chrono::minutes(1);

// The node does not have what an earlier step set up, so the sender must go back.
inline constexpr Errc backup_state_lost = Errc::fenced_state_epoch;

struct BackupPartition {
  TopicPartition id{};
  Uuid topic_id{};
  std::int64_t start = 0;
  std::int64_t end = 0;
  std::int32_t leader_epoch = 0;
  std::uint64_t hold = 0;  // differs for each unbroken hold; 0: there is no cut yet

  void fields(auto& io) { io(id, topic_id, start, end, leader_epoch, hold); }
};

enum class BackupAction : std::uint8_t {
  begin,    // coordinator: lists the partitions
  hold,     // leader: stops deletions, and returns the offsets
  pause,    // coordinator: stops commits, captures the tables, and lists the partitions
  resume,   // coordinator: fails unless commits have been stopped since then
  prepare,  // writes a partition or a table as a closed log, and lists its files
  read,     // a chunk of such a file
  renew,
  release,
  digest,            // digest_span() of a prepared file, as the token
  outline,           // make_outline() of a prepared file, as the chunk
  prepare_archived,  // as `prepare`, for the archived segment that has the partition's `start`
  list_archived,  // the keys of some objects from `start` on as the files, and their end as the token
};

// As the name of a partition's `prepare`: the log may begin after the cut's start, if the archive has
// the records in between.
inline constexpr std::string_view backup_may_be_archived = "archived";

struct BackupStep {
  BackupAction action = BackupAction::begin;
  BackupPartition partition{};  // without a topic, the step is for the coordinator
  std::uint64_t token = 0;      // from the answer to `pause` or, for `read`, to `prepare`
  std::string name{};           // of a table or a file
  std::uint64_t position = 0;
  std::int64_t pause_ms = 0;
  std::vector<Uuid> deleted{};  // topics to leave out of the metadata
  std::uint64_t backup = 0;     // random
  std::uint32_t attempt = 0;    // from 1

  void fields(auto& io) {
    io(action, partition, token, name, position, pause_ms, deleted, backup, attempt);
  }
};

struct BackupAnswer {
  // After `begin`: 1. After `hold`, and after `prepare_archived` without
  // files: the partition's start offset, including its archive.
  std::uint64_t token = 0;
  std::vector<BackupPartition> partitions{};
  std::vector<std::string> files{};
  // Shorter than backup_chunk_bytes only at the end of a file. After `prepare_archived`: the key of
  // the object. After `hold`: a CacheMark with a single broker's leader epochs, if it has any.
  std::string chunk{};

  void fields(auto& io) { io(token, partitions, files, chunk); }
};

// What a BackupChannel carries. Only `hold`, `renew` and `release` may share a request.
struct BackupRequest {
  std::vector<BackupStep> steps{};

  void fields(auto& io) { io(steps); }
};

struct BackupResponse {
  std::string directory{};  // of the node that got the request
  std::vector<BackupReply> replies{};

  void fields(auto& io) { io(directory, replies); }
};

// All numbers and enumerations take 64 bits.
struct BackupEncoder {
  void operator()(auto&... values) { (put(values), ...); }

  void put(std::string& value) { out.string(value); }
  void put(Uuid& value) { out.uuid(value); }
  template <class T>
  void put(std::vector<T>& values) {
    out.count(values.size());
    for (T& value : values) put(value);
  }
  template <class T>
  void put(T& value) {
    if constexpr (std::is_class_v<T>)
      value.fields(*this);
    else
      out.i64(static_cast<std::int64_t>(value));
  }

  WireWriter out = WireWriter::versioned();
};

struct BackupDecoder {
  void operator()(auto&... values) { (get(values), ...); }

  void get(std::string& value) { value = in.string(); }
  void get(Uuid& value) { value = in.uuid(); }
  template <class T>
  void get(std::vector<T>& values) {
    for (std::size_t left = in.count(); left > 0 && in.ok(); --left) get(values.emplace_back());
  }
  template <class T>
  void get(T& value) {
    if constexpr (std::is_class_v<T>) {
      value.fields(*this);
    } else {
      const std::int64_t number = in.i64();
      value = static_cast<T>(number);
      if (static_cast<std::int64_t>(value) != number) in.fail();
    }
  }

  WireReader in;
};

std::string encode_backup(auto message) {
  BackupEncoder encoder;
  encoder(message);
  return encoder.out.take();
}

template <class Message>
std::optional<Message> decode_backup(std::string_view encoded) {
  BackupDecoder decoder{WireReader::versioned(encoded)};
  Message message;
  decoder(message);
  if (!decoder.in.done()) return std::nullopt;
  return message;
}

inline Status malformed_backup_message() {
  return {Errc::invalid_request,
          "a backup message is malformed; use the same release of varve as the broker"};
}

inline BackupReply to_reply(Result<BackupAnswer> answer) {
  if (!answer) return {to_status(answer.error())};
  return {{}, encode_backup(*std::move(answer))};
}

}  // namespace varve::inline v0::stream
