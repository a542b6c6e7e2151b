// What a request says about itself. A request is a struct with these members:
//
//   Reply        the type of its reply
//   traits       its RequestTraits
//   failed(why)  the reply in which it and each of its items have failed
//   subject()    what it changes, unless it `may_repeat`
//   fields(io)   its encoding between nodes; add fields with io.since(), as Encoder says
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/common.hpp"

namespace varve::inline v0::stream {

// The protocol level of resent jobs that only their queue gets, and of topics that delete finished
// jobs.
inline constexpr std::uint8_t protocol_level_queues = 6;
// The protocol level of packed offsets, and of a group's idle time.
inline constexpr std::uint8_t protocol_level_idle_groups = 6;

enum class Owner : std::uint8_t {
  coordinator,
  leader,  // of the partition in the request's member `of`
};

// How long a cluster waits for the owner.
enum class Patience : std::uint8_t {
  usual,
  report,     // the caller only reports, and does not wait for a whole fail-over
  rebalance,  // the reply waits for the slowest member of a group
};

struct RequestTraits {
  std::uint8_t kind = 0;  // its number between nodes, which never changes
  Owner owner = Owner::coordinator;
  Patience patience = Patience::usual;
  // It may be answered without a write, so a coordinator first confirms that it still leads.
  bool needs_barrier = false;
  // Kafka's clients do not expect Errc::coordinator_load_in_progress, and get Errc::not_coordinator.
  bool hides_loading = false;
  // It does no harm if it arrives late or twice.
  bool may_repeat = false;
};

// The leader of a partition, or the coordinator (nullopt).
using Target = std::optional<TopicPartition>;

// What a request changes. Two subjects overlap if they have the same name and share a partition. A
// request from another node never runs after a later one whose subject overlaps.
struct Subject {
  Target target{};
  std::string name{};
  std::vector<TopicPartition> partitions{};  // none: all
};

inline Subject partition_subject(const std::string& kind, std::uint64_t sender,
                                 const TopicPartition& of) {
  return {of, kind + "/" + std::to_string(sender) + "/" + of.topic + "/" +
                  std::to_string(of.partition)};
}

}  // namespace varve::inline v0::stream
