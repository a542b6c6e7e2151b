// Context: what all parts of one broker share.
#pragma once

#include <atomic>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <memory>
#include <string_view>

#include "stream/api/common.hpp"
#include "stream/api/counters.hpp"
#include "stream/base/broker_journal.hpp"
#include "stream/base/deletion_rules.hpp"
#include "stream/base/directory_stamp.hpp"
#include "stream/base/disk_reserve.hpp"
#include "stream/base/executor.hpp"
#include "stream/base/finding_board.hpp"
#include "stream/base/log_event.hpp"
#include "stream/base/node_capacity.hpp"
#include "stream/base/turns.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/stream/options.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

inline Status closed_status() { return {Errc::broker_not_available, "the broker is closed"}; }

struct Context;
class IdBudget;
VARVE_EXPORT std::shared_ptr<IdBudget> make_producer_budget(Context& context);

class DiskBudget;
VARVE_EXPORT std::shared_ptr<DiskBudget> make_disk_budget();

class ReadAhead;
VARVE_EXPORT std::shared_ptr<ReadAhead> make_read_ahead(Context& context);
class Outcomes;
VARVE_EXPORT std::shared_ptr<Outcomes> make_outcomes();

class BrokerClock;
// Replaces system_environment() in `options`. Returns null if they have another one.
VARVE_EXPORT std::shared_ptr<BrokerClock> install_broker_clock(BrokerOptions& options);

struct Context {
  BrokerOptions options;
  std::shared_ptr<Volume> volume;
  Counters counters;
  std::atomic<bool> closed{false};
  DiskReserve reserve;
  Executor executor;
  Turns slow_work{executor};  // that can fall due in all partitions at once
  mutable FindingBoard findings{};
  std::shared_ptr<Outcomes> outcomes = make_outcomes();
  std::shared_ptr<IdBudget> producer_budget = make_producer_budget(*this);
  DirectoryStamp stamp{};
  BrokerJournal journal{};
  NodeCapacity capacity{*this};
  std::shared_ptr<DiskBudget> disk = make_disk_budget();
  std::shared_ptr<ReadAhead> read_ahead = make_read_ahead(*this);
  std::shared_ptr<BrokerClock> clock = install_broker_clock(options);  // may be null
  DeletionRules deletion{options};
  std::string file_system_risk{};  // of the volume; set before the node starts

  // For stamps. Nothing may be deleted by it.
  std::int64_t now_ms() const { return options.environment->now().time_since_epoch().count(); }
  // The time that has certainly been reached, for all that expires. It can go back, and is
  // Timestamp() while a node does not know its cluster's time.
  Timestamp expiry_time() const {
    const Timestamp horizon = options.environment->expiry_horizon();
    return std::min(horizon, options.environment->now());
  }
  std::int64_t expiry_ms() const { return expiry_time().time_since_epoch().count(); }

  // A version 4 UUID whose text does not begin with '-', which would look like a flag.
  Uuid random_uuid() const {
    const std::uint64_t bits[] = {options.environment->random(), options.environment->random()};
    Uuid id{};
    std::memcpy(id.data(), bits, id.size());
    id[0] &= 0x7F;
    id[6] = static_cast<std::uint8_t>((id[6] & 0x0F) | 0x40);
    id[8] = static_cast<std::uint8_t>((id[8] & 0x3F) | 0x80);
    return id;
  }

  void log(LogLevel level, std::string_view event, std::initializer_list<LogField> fields) const {
    log_to(options, level, event, fields);
  }
};

}  // namespace varve::inline v0::stream
