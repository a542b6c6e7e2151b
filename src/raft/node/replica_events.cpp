#include "raft/node/replica_events.hpp"

#include <utility>

#include "net/log_event.hpp"

namespace varve::inline v0::raft {

void ReplicaEvents::tell_keys(Logger* logger, std::string_view log, const Replica& replica,
                              const Relocation& relocation) {
  if (const auto keys = replica.key_status(); !std::exchange(lacks_key_, !keys) && !keys)
    net::log_event(logger, LogLevel::error, "replication_key_missing",
                   {{"log", log}, {"error", std::string_view(keys.error().context())}});
  const KeyWatch::Mismatches& mismatches = replica.key_mismatches();
  std::erase_if(other_keys_, [&](std::uint64_t id) { return !mismatches.contains(id); });
  for (const auto& [id, mismatch] : mismatches) {
    if (!other_keys_.insert(id).second) continue;
    net::log_event(logger, LogLevel::error, "replication_key_mismatch",
                   {{"log", log},
                    {"peer", std::string_view(relocation.current(mismatch.address))},
                    {"error", std::string_view(mismatch.reason)}});
  }
}

void ReplicaEvents::tell(Logger* logger, std::string_view log, const Replica& replica, bool begun,
                         const Relocation& relocation) {
  if (const auto& failure = replica.failure(); failure && !std::exchange(failed_, true)) {
    net::log_event(logger, LogLevel::error, "replication_failed",
                   {{"log", log}, {"error", std::string_view(failure->message())}});
    if (failure->code() == std::errc::state_not_recoverable)
      net::log_event(logger, LogLevel::error, "invariant_violated",
                     {{"folder", log}, {"rule", std::string_view(failure->context())}});
  }
  if (std::exchange(repaired_, replica.repaired()) < replica.repaired()) {
    damaged_.clear();
    net::log_event(logger, LogLevel::info, "replication_repaired", {{"log", log}});
  }
  // What nobody can repair is found again and again.
  if (const auto& damage = replica.damage(); damage && damage->message() != damaged_) {
    damaged_ = damage->message();
    net::log_event(logger, LogLevel::warn, "replication_damage",
                   {{"log", log}, {"error", std::string_view(damaged_)}});
  }
  if (const auto& error = replica.image_error();
      !std::exchange(lacks_space_, error.has_value()) && error)
    net::log_event(logger, LogLevel::warn, "replication_no_space",
                   {{"log", log}, {"error", std::string_view(error->message())}});
  if (std::exchange(differences_, replica.differences()) < replica.differences())
    net::log_event(logger, LogLevel::error, "replication_difference",
                   {{"log", log},
                    {"first_entry", static_cast<std::int64_t>(replica.difference().index + 1)},
                    {"last_entry", static_cast<std::int64_t>(replica.difference().end)}});
  constexpr std::size_t strangers_max = 64;
  if (strangers_.size() == strangers_max) strangers_.clear();
  const std::string& stranger = replica.stranger();
  if (!stranger.empty() && strangers_.insert(stranger).second) {
    net::log_event(logger, LogLevel::error, "replication_stranger",
                   {{"log", log}, {"peer", std::string_view(relocation.current(stranger))}});
  }
  if (const std::string& by = replica.removed_by(); by != removed_by_) {
    removed_by_ = by;
    if (!by.empty())
      net::log_event(logger, LogLevel::error, "replication_removed",
                     {{"log", log}, {"leader", std::string_view(relocation.current(by))}});
  }
  if (logger == nullptr || !begun) return;
  tell_keys(logger, log, replica, relocation);
  std::string leader = replica.leader();
  if (leader == leader_) return;
  leader_ = std::move(leader);
  net::log_event(logger, LogLevel::info, "replication_leader",
                 {{"log", log},
                  {"leader", std::string_view(relocation.current(leader_))},
                  {"epoch", static_cast<std::int64_t>(replica.term())}});
}

}  // namespace varve::inline v0::raft
