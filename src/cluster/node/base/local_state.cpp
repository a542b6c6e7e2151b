#include "cluster/node/base/local_state.hpp"

#include <fmt/format.h>

#include "cluster/metadata/metadata.hpp"
#include "cluster/metadata/record_format.hpp"
#include "stream/coordinator/replicated_coordinator.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr const char* restore_name_prefix = "restore/";
constexpr const char* recovering_key = "recovering";
constexpr std::string_view plan_prefix = "plan/";
constexpr const char* identity_key = "identity";
constexpr const char* replica_prefix = "replica/";
constexpr const char* retired_prefix = "retired/";
constexpr const char* old_prefix = "old/";
constexpr std::string_view kept_prefix = "kept/";

}  // namespace

Error lost_local_state(const std::string& damage) {
  return detail::advised(
      {varve::Errc::corrupt, damage},
      fmt::format("; if `varve node list` shows a controller on another node, delete the "
                  "folders {} and {}, and this node joins again with its replicas. Otherwise "
                  "see \"Damaged files\" in docs/operations/nodes.md",
                  stream::node_folder, metadata_folder));
}

Result<void> LocalState::open() {
  auto opened = table_.open(true);
  if (opened || opened.error() != varve::Errc::corrupt) return opened;
  return lost_local_state(detail::without_advice(opened.error()).context());
}

Result<Identity> LocalState::identity() const {
  Identity identity;
  const auto value = table_.get(identity_key);
  if (value && !decode_identity(*value, identity)) return table_.undecodable();
  return identity;
}

Result<void> LocalState::store(const Identity& identity) {
  return table_.write_now({{identity_key, encode_identity(identity)}}).result();
}

bool LocalState::is_new_restore(const std::string& name) const {
  return !name.empty() && !table_.get(restore_name_prefix + name);
}

Result<void> LocalState::commit_restore(const std::string& name, const Identity& identity,
                                        const Changes& plan) {
  Changes changes{{identity_key, encode_identity(identity)}, {recovering_key, encode_record()}};
  if (!name.empty()) changes.push_back({restore_name_prefix + name, encode_record()});
  for (const KeyValue& one : plan)
    changes.push_back({std::string(plan_prefix) + one.key, one.value});
  return table_.write_now(std::move(changes)).result();
}

bool LocalState::is_recovering() const { return table_.get(recovering_key).has_value(); }

Changes LocalState::restore_plan() const {
  Changes plan = table_.scan(plan_prefix);
  for (KeyValue& one : plan) one.key.erase(0, plan_prefix.size());
  return plan;
}

Result<void> LocalState::finish_restore(const std::string& name) {
  Changes changes{{recovering_key}};
  if (!name.empty()) changes.push_back({restore_name_prefix + name, encode_record()});
  for (const KeyValue& one : table_.scan(plan_prefix)) changes.push_back({one.key});
  return table_.write_now(std::move(changes)).result();
}

Result<void> LocalState::carry_replicas_over(std::uint32_t generation) {
  VARVE_TRY_ASSIGN(auto all, replicas());
  std::erase_if(all,
                [&](const LocalReplica& one) { return one.metadata_generation + 1 != generation; });
  for (LocalReplica& one : all) one.metadata_generation = generation;
  return all.empty() ? Result<void>() : store(all);
}

Result<std::vector<LocalReplica>> LocalState::replicas() const {
  std::vector<LocalReplica> all;
  for (const KeyValue& entry : table_.scan(replica_prefix))
    if (!decode_record(*entry.value, all.emplace_back())) return table_.undecodable();
  return all;
}

Result<void> LocalState::store(const std::vector<LocalReplica>& replicas) {
  Changes changes;
  for (const LocalReplica& one : replicas)
    changes.push_back({replica_prefix + to_text(one.group), encode_record(one)});
  return table_.write_now(std::move(changes)).result();
}

Result<void> LocalState::erase(const GroupId& group) {
  return table_.write_now({{replica_prefix + to_text(group)}, {old_prefix + to_text(group)}})
      .result();
}

Result<void> LocalState::mark_replicas_old() {
  VARVE_TRY_ASSIGN(const auto all, replicas());
  Changes changes;
  for (const LocalReplica& one : all)
    changes.push_back({old_prefix + to_text(one.group), encode_record()});
  return changes.empty() ? Result<void>() : table_.write_now(std::move(changes)).result();
}

bool LocalState::is_old(const GroupId& group) const {
  return table_.get(old_prefix + to_text(group)).has_value();
}

Result<void> LocalState::unmark_old(const GroupId& group) {
  if (!is_old(group)) return {};
  return table_.write_now({{old_prefix + to_text(group)}}).result();
}

Result<std::vector<RetiredReplica>> LocalState::retired() const {
  std::vector<RetiredReplica> all;
  for (const KeyValue& entry : table_.scan(retired_prefix))
    if (!decode_record(*entry.value, all.emplace_back())) return table_.undecodable();
  return all;
}

Result<void> LocalState::store_retired(const RetiredReplica& copy) {
  return table_.write_now({{retired_prefix + copy.folder, encode_record(copy)}}).result();
}

Result<void> LocalState::erase_retired(const std::string& folder) {
  return table_.write_now({{retired_prefix + folder}}).result();
}

std::vector<std::string> LocalState::kept_copies() const {
  std::vector<std::string> folders;
  for (const KeyValue& entry : table_.scan(kept_prefix))
    folders.push_back(entry.key.substr(kept_prefix.size()));
  return folders;
}

Result<void> LocalState::store_kept_copy(const std::string& folder) {
  return table_.write_now({{std::string(kept_prefix) + folder, encode_record()}}).result();
}

Result<void> LocalState::erase_kept_copy(const std::string& folder) {
  return table_.write_now({{std::string(kept_prefix) + folder}}).result();
}

Result<Identity> open_member(const stream::Context& context, LocalState& local) {
  Identity identity;
  if (context.volume->open(stream::node_folder, false)) {
    VARVE_TRY(local.open());
    VARVE_TRY_ASSIGN(identity, local.identity());
  }
  if (identity.is_member() && !identity.removed && !identity.importing) return identity;
  return Error(varve::Errc::invalid_argument,
               context.volume->describe() + " does not belong to a member of a cluster");
}

std::string folder_of(const LocalReplica& replica) {
  if (replica.group == metadata_group) return metadata_folder;
  if (replica.group == coordinator_group) return stream::ReplicatedCoordinator::folder;
  return stream::Partition::folder_name({replica.topic, replica.group.partition},
                                        replica.group.topic);
}

std::string log_name(const std::string& folder, std::uint32_t generation) {
  return generation == 0 ? folder : folder + "." + std::to_string(generation);
}

}  // namespace varve::inline v0::cluster
