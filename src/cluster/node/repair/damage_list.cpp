#include "cluster/node/repair/damage_list.hpp"

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::cluster {

void DamageList::observe(const GroupId& group, const Replication& state) {
  if (state.failure) {
    note(group, *state.failure);
  } else if (state.role != Replication::Role::none) {
    clear(group);
  }
}

bool DamageList::note(const GroupId& group, const Error& error) {
  // Reopening cures a failed write, but not a sector that cannot be read.
  constexpr int io_errors_max = 5;
  // A file system can return the codes of these verdicts too, so only the cause identifies them.
  const bool diverged = detail::cause_of(error) == detail::Cause::diverged;
  const bool must_be_kept = diverged || detail::cause_of(error) == detail::Cause::old_copy;
  if (!must_be_kept && error != varve::Errc::corrupt &&
      (error.code() != std::errc::io_error || ++io_errors_[group] < io_errors_max))
    return false;
  // The advice is for a program that manages its replicas itself.
  const auto [entry, is_new] = damaged_.try_emplace(
      group, ReplicaDamage{detail::without_advice(error).context(), diverged, must_be_kept});
  if (!is_new) return true;
  const TopicPartition name = core_.metadata->name_of(group);
  core_.broker.log(
      LogLevel::error, diverged ? "replica_diverged" : "replica_damaged",
      {{"topic", name.topic},
       {"partition", std::int64_t{name.partition}},
       {"error", entry->second.reason},
       {"remedy", diverged ? "its folder is kept; see 'varve node list'"
                           : "it is rebuilt once the other replicas have a leader; if "
                             "they cannot elect one, see 'varve partition recover' "
                             "and 'varve node recover'. If all nodes were restored from disk "
                             "snapshots, restore them again and start them with a new "
                             "broker.restore_name"}});
  on_damage_(group);
  return true;
}

void DamageList::clear(const GroupId& group) {
  damaged_.erase(group);
  io_errors_.erase(group);
}

const ReplicaDamage* DamageList::find(const GroupId& group) const {
  const auto found = damaged_.find(group);
  return found != damaged_.end() ? &found->second : nullptr;
}

}  // namespace varve::inline v0::cluster
