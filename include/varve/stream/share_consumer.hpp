// ShareConsumer: takes records from topics as from a work queue.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "varve/export.hpp"
#include "varve/result.hpp"
#include "varve/stream/consumer.hpp"
#include "varve/stream/types.hpp"

namespace varve::inline v0::stream {

// Group settings by Kafka's names, such as {"share.record.lock.duration.ms", "60000"}, as listed in
// docs/reference/stream-options.md.
using GroupConfig = std::map<std::string, std::string, std::less<>>;

struct ShareConsumerOptions {
  // Required. Its members may include Kafka's share consumers. A missing group is created as a queue:
  // failed jobs back off and then go to the topic GROUP-dead, and retention keeps unfinished ones.
  std::string group{};

  // These apply unless the group sets share.isolation.level and share.auto.offset.reset. The start
  // is fixed when any member first reads a partition.
  Isolation isolation = Isolation::read_committed;
  Start start = Start::earliest;

  // How many records it locks at a time, at least 1. Use 1 if each takes long to process.
  std::uint32_t records_max = 100;
  std::string client_id = "varve";  // shown in descriptions of the group
};

// A record that is locked for one ShareConsumer. It borrows from that consumer.
struct SharedMessage {
  std::string_view topic{};
  std::uint32_t partition = 0;
  RecordView record{};
  std::uint32_t delivery_count = 0;  // 1 for the record's first delivery to the group

  // A copy of the record's place, which stays valid.
  Location location() const { return {std::string(topic), partition, record.offset}; }
};

enum class Disposition : std::uint8_t {
  accept,   // it is processed
  release,  // deliver it again after the group's back-off, up to share.delivery.count.limit
  reject,   // it cannot be processed; it goes to the group's dead-letter topic, if there is one
  renew,    // restart its lock; acknowledge it again later
};

// A member of a share group. Each record goes to one member at a time, and is delivered again unless
// it is accepted or rejected within share.record.lock.duration.ms. One thread at a time. It may
// outlive its Broker; calls then fail with Errc::broker_not_available.
class VARVE_EXPORT ShareConsumer {
 public:
  ShareConsumer(ShareConsumer&&) noexcept;
  ShareConsumer& operator=(ShareConsumer&&) noexcept;
  ~ShareConsumer();  // commits, releases its other records and leaves the group

  // The next record, or nullopt if none is available within `timeout`. It is valid until the next
  // call of next(). Calls commit() before it locks more records. A fail-over can delay it beyond
  // `timeout`.
  //
  // Errors, after which it may be called again: those of commit(); Errc::storage_error names a
  // damaged partition; Errc::offset_out_of_range names unfinished records that a trim or a retention
  // has deleted, and that the group has now passed.
  Result<std::optional<SharedMessage>> next(std::chrono::milliseconds timeout) &;

  // Notes what to do with a record that next() has returned. It takes effect with the next commit.
  // Errors: Errc::invalid_record_state if this consumer has no such record to acknowledge.
  Result<void> acknowledge(const Location& record, Disposition disposition = Disposition::accept);

  // As acknowledge() with Disposition::release, but the record waits for `delay` instead of the
  // group's back-off. The delay begins with the commit, and survives restarts and fail-overs.
  //
  // A further error, after which the consumer still holds the record: Errc::invalid_request unless
  // `delay` is from 0 to 7 days.
  Result<void> release_after(const Location& record, std::chrono::milliseconds delay);

  // Durably stores the acknowledgements so far.
  //
  // Errors: Errc::invalid_record_state names a record whose lock had ended, so that it may be
  // delivered again; the other acknowledgements are stored. After an error that is_retriable(),
  // the next commit sends them again.
  Result<void> commit();

  struct Impl;

 private:
  friend class Broker;
  explicit ShareConsumer(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::stream
