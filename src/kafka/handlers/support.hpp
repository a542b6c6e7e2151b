// What several handlers share.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "auth/audited_admin.hpp"
#include "kafka/handlers/handlers.hpp"
#include "kafka/handlers/offsets_topic.hpp"

namespace varve::inline v0::kafka {

using auth::Operation;
using auth::ResourceType;
using wire::Code;

// Call::authorize for a topic. It also refuses a name that no topic can have for its length, since
// the name is then copied for each partition of the request, and changes of the offsets topic.
inline Code authorize_topic(const Call& call, Operation operation, std::string_view topic) {
  constexpr std::size_t name_bytes_max = 249;
  const Code denied = call.authorize(operation, ResourceType::topic, topic);
  const bool changes = operation == Operation::write || operation == Operation::remove;
  if (denied == Code::none && changes && is_offsets_topic(call, topic)) return Code::invalid_topic;
  if (denied != Code::none || topic.size() <= name_bytes_max) return denied;
  return Code::unknown_topic_or_partition;
}

inline Code authorize_creation(const Call& call, std::string_view topic) {
  if (call.allows(Operation::create, ResourceType::cluster, auth::cluster_name)) return Code::none;
  return call.authorize(Operation::create, ResourceType::topic, topic);
}

inline Code authorize_group(const Call& call, Operation operation, std::string_view group) {
  return call.authorize(operation, ResourceType::group, group);
}

inline Code authorize_transaction(const Call& call, std::string_view id) {
  return call.authorize(Operation::write, ResourceType::transactional_id, id);
}

// Makes and logs changes in the name of the client.
inline auth::AuditedAdmin audit_of(const Call& call, stream::Service& service) {
  const ServerOptions& options = call.context().options;
  return {service, options.logger, options.listener_name, call.session().principal};
}
inline auth::AuditedAdmin audit_of(const Call& call) { return audit_of(call, call.service()); }

inline Code first_error(Code first, Code second) { return first != Code::none ? first : second; }

// Clients retry a partition or a coordinator only after the codes that they know for it.
inline Code partition_error(Code code, bool knows_storage_error = true) {
  const bool unknown =
      code == Code::broker_not_available || (code == Code::storage_error && !knows_storage_error);
  return unknown ? Code::not_leader_or_follower : code;
}
inline Code coordinator_error(Code code) {
  const bool unknown = code == Code::broker_not_available || code == Code::storage_error;
  return unknown ? Code::coordinator_not_available : code;
}

// Copies a status into a part of a response that has `error` and `message`.
template <class Entry>
void set_status(Entry& entry, stream::Status status) {
  entry.error = status.code;
  if (!status.message.empty()) entry.message = std::move(status.message);
}

// A callback that does that later.
template <class Entry>
stream::Done<stream::Status> then_set_status(Call& call, Entry& entry) {
  return call.then<stream::Status>(
      [&entry](stream::Status status) { set_status(entry, std::move(status)); });
}

// Finds repeated items of a request. A small request could otherwise ask for one large description,
// or one disk read, many times. The names must outlive it.
class Seen {
 public:
  bool first(std::string_view name, std::int32_t number = 0) {
    return seen_.emplace(name, number).second;
  }

 private:
  std::set<std::pair<std::string_view, std::int32_t>> seen_;
};

inline std::int32_t index_of(std::int32_t partition) { return partition; }
template <class Partition>
std::int32_t index_of(const Partition& partition) {
  return partition.index;
}

// Gives `answers` an entry for each partition of `topics`, and calls `visit(topic_name, partition,
// answer)` for those whose topic passes `check(topic_name)`. The others get its error. The entries
// do not move afterwards.
template <class Asked, class Answer, class Check, class Visit>
void for_each_partition(std::vector<wire::Topic<Asked>>& topics,
                        std::vector<wire::Topic<Answer>>& answers, Check check, Visit visit) {
  answers.resize(topics.size());
  for (std::size_t t = 0; t < topics.size(); ++t) {
    auto& [name, partitions] = topics[t];
    answers[t].name = name;
    answers[t].partitions.resize(partitions.size());
    const Code refused = check(name);
    for (std::size_t p = 0; p < partitions.size(); ++p) {
      Answer& answer = answers[t].partitions[p];
      answer.index = index_of(partitions[p]);
      answer.error = refused;
      if (refused == Code::none) visit(name, partitions[p], answer);
    }
  }
}

// A `check` for that: `refused` if it is an error, and else the topic's authorization.
inline auto topic_check(const Call& call, Operation operation, Code refused = Code::none) {
  return [&call, operation, refused](std::string_view topic) {
    return refused != Code::none ? refused : authorize_topic(call, operation, topic);
  };
}

// The partitions of `name` in a response that is built from a list ordered by topic.
template <class Partition>
std::vector<Partition>& partitions_of(std::vector<wire::Topic<Partition>>& topics,
                                      const std::string& name) {
  if (topics.empty() || topics.back().name != name) topics.push_back({name, {}});
  return topics.back().partitions;
}

// Whether the client may administer users and ACLs, and whether the server has any.
inline stream::Status authorize_security(const Call& call, Operation operation) {
  if (call.context().options.security.access) return {call.authorize_cluster(operation)};
  return {wire::code::security_disabled, "this server has no access control configured"};
}

// The status of a failed change of users or ACLs.
inline stream::Status security_status(const Error& error, Code invalid) {
  if (error == varve::Errc::invalid_argument) return {invalid, error.context()};
  if (error.code() == std::errc::no_such_file_or_directory)
    return {wire::code::resource_not_found, error.context()};
  return stream::to_status(error);
}

inline stream::Isolation to_isolation(std::int8_t level) {
  return level == 1 ? stream::Isolation::read_committed : stream::Isolation::read_uncommitted;
}

}  // namespace varve::inline v0::kafka
