// TicketBook: lets a node tell a call that is late or repeated from one that its sender waits for.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "cluster/routing/calls.hpp"

namespace varve::inline v0::cluster::routing {

// One leadership of a partition, or one period of the coordinator.
struct Office {
  stream::Uuid topic_id{};
  std::uint64_t epoch = 0;

  friend bool operator==(const Office&, const Office&) = default;
};

// Before each attempt at a call that changes something, the sender gets a ticket from the receiver.
// A ticket is void once it has been used, once a later ticket for an overlapping subject has been
// used, and after `lifetime`. So an attempt runs at most once, and never after a retry or after a
// call that began later. Tickets are in memory only, so a restart voids them too. Any thread.
class VARVE_EXPORT TicketBook {
 public:
  static constexpr Millis lifetime{15'000};
  static constexpr std::size_t tickets_max = std::size_t{1} << 18;

  struct Grant {
    Target target{};
    Office office{};  // in which the ticket was issued; the call must not run in another
  };

  // Numbers continue from `random`, so that they differ from those before a restart.
  explicit TicketBook(std::uint64_t random) : last_number_(random >> 1) {}

  // Nullopt if there are too many tickets.
  std::optional<std::uint64_t> issue(Subject subject, const Office& office, Clock::time_point now);

  // Nullopt if the stamp is void. With `renew`, the ticket starts a new lifetime for later uses.
  std::optional<Grant> redeem(Stamp stamp, bool renew, Clock::time_point now);

  // Voids the tickets that overlap a change that needs none.
  void supersede(const Subject& subject);

 private:
  struct Entry {
    Subject subject{};  // its partitions are sorted
    Office office{};
    Clock::time_point expires{};
    std::uint64_t last_use = 0;
  };

  // These require the lock.
  void erase(std::uint64_t number);
  void erase_overlapping(const Subject& subject, std::uint64_t below);

  std::mutex mutex_;
  std::uint64_t last_number_;
  std::map<std::uint64_t, Entry> entries_;
  std::set<std::pair<std::string, std::uint64_t>> by_name_;
  Clock::time_point sweep_at_{};
};

}  // namespace varve::inline v0::cluster::routing
