#include "varve/stream/error.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "stream/api/common.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/never_destroyed.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::pair<Errc, std::string_view> error_names[] = {
    {Errc::unknown_server_error, "unknown_server_error"},
    {Errc::none, "none"},
    {Errc::offset_out_of_range, "offset_out_of_range"},
    {Errc::corrupt_message, "corrupt_message"},
    {Errc::unknown_topic_or_partition, "unknown_topic_or_partition"},
    {Errc::leader_not_available, "leader_not_available"},
    {Errc::not_leader_or_follower, "not_leader_or_follower"},
    {Errc::request_timed_out, "request_timed_out"},
    {Errc::broker_not_available, "broker_not_available"},
    {Errc::message_too_large, "message_too_large"},
    {Errc::offset_metadata_too_large, "offset_metadata_too_large"},
    {Errc::coordinator_load_in_progress, "coordinator_load_in_progress"},
    {Errc::coordinator_not_available, "coordinator_not_available"},
    {Errc::not_coordinator, "not_coordinator"},
    {Errc::invalid_topic, "invalid_topic"},
    {Errc::not_enough_replicas, "not_enough_replicas"},
    {Errc::not_enough_replicas_after_append, "not_enough_replicas_after_append"},
    {Errc::invalid_required_acks, "invalid_required_acks"},
    {Errc::illegal_generation, "illegal_generation"},
    {Errc::inconsistent_group_protocol, "inconsistent_group_protocol"},
    {Errc::invalid_group_id, "invalid_group_id"},
    {Errc::unknown_member_id, "unknown_member_id"},
    {Errc::invalid_session_timeout, "invalid_session_timeout"},
    {Errc::rebalance_in_progress, "rebalance_in_progress"},
    {Errc::invalid_timestamp, "invalid_timestamp"},
    {Errc::unsupported_version, "unsupported_version"},
    {Errc::topic_already_exists, "topic_already_exists"},
    {Errc::invalid_partitions, "invalid_partitions"},
    {Errc::invalid_replication_factor, "invalid_replication_factor"},
    {Errc::invalid_replica_assignment, "invalid_replica_assignment"},
    {Errc::invalid_config, "invalid_config"},
    {Errc::not_controller, "not_controller"},
    {Errc::invalid_request, "invalid_request"},
    {Errc::unsupported_for_message_format, "unsupported_for_message_format"},
    {Errc::policy_violation, "policy_violation"},
    {Errc::out_of_order_sequence_number, "out_of_order_sequence_number"},
    {Errc::invalid_producer_epoch, "invalid_producer_epoch"},
    {Errc::invalid_txn_state, "invalid_txn_state"},
    {Errc::invalid_producer_id_mapping, "invalid_producer_id_mapping"},
    {Errc::invalid_transaction_timeout, "invalid_transaction_timeout"},
    {Errc::concurrent_transactions, "concurrent_transactions"},
    {Errc::transaction_coordinator_fenced, "transaction_coordinator_fenced"},
    {Errc::operation_not_attempted, "operation_not_attempted"},
    {Errc::storage_error, "storage_error"},
    {Errc::reassignment_in_progress, "reassignment_in_progress"},
    {Errc::non_empty_group, "non_empty_group"},
    {Errc::group_id_not_found, "group_id_not_found"},
    {Errc::fenced_leader_epoch, "fenced_leader_epoch"},
    {Errc::unknown_leader_epoch, "unknown_leader_epoch"},
    {Errc::unsupported_compression_type, "unsupported_compression_type"},
    {Errc::member_id_required, "member_id_required"},
    {Errc::preferred_leader_not_available, "preferred_leader_not_available"},
    {Errc::group_max_size_reached, "group_max_size_reached"},
    {Errc::fenced_instance_id, "fenced_instance_id"},
    {Errc::election_not_needed, "election_not_needed"},
    {Errc::no_reassignment_in_progress, "no_reassignment_in_progress"},
    {Errc::group_subscribed_to_topic, "group_subscribed_to_topic"},
    {Errc::invalid_record, "invalid_record"},
    {Errc::unstable_offset_commit, "unstable_offset_commit"},
    {Errc::producer_fenced, "producer_fenced"},
    {Errc::unknown_topic_id, "unknown_topic_id"},
    {Errc::duplicate_broker_registration, "duplicate_broker_registration"},
    {Errc::broker_id_not_registered, "broker_id_not_registered"},
    {Errc::inconsistent_cluster_id, "inconsistent_cluster_id"},
    {Errc::transactional_id_not_found, "transactional_id_not_found"},
    {Errc::fenced_member_epoch, "fenced_member_epoch"},
    {Errc::unreleased_instance_id, "unreleased_instance_id"},
    {Errc::unsupported_assignor, "unsupported_assignor"},
    {Errc::stale_member_epoch, "stale_member_epoch"},
    {Errc::transaction_abortable, "transaction_abortable"},
    {Errc::invalid_record_state, "invalid_record_state"},
    {Errc::share_session_not_found, "share_session_not_found"},
    {Errc::invalid_share_session_epoch, "invalid_share_session_epoch"},
    {Errc::fenced_state_epoch, "fenced_state_epoch"},
    {Errc::invalid_regular_expression, "invalid_regular_expression"},
    {Errc::share_session_limit_reached, "share_session_limit_reached"},
};

class StreamCategory final : public std::error_category {
 public:
  const char* name() const noexcept override { return "varve.stream"; }
  std::string message(int code) const override {
    std::string words(to_text(static_cast<Errc>(code)));
    std::replace(words.begin(), words.end(), '_', ' ');
    return words;
  }
};

}  // namespace

const std::error_category& error_category() noexcept {
  static detail::NeverDestroyed<StreamCategory> category;
  return *category;
}

std::error_code make_error_code(Errc code) noexcept {
  return {static_cast<int>(code), error_category()};
}

std::string_view to_text(Errc code) noexcept {
  for (const auto& [known, name] : error_names)
    if (known == code) return name;
  return "unknown_server_error";
}

bool is_retriable(Errc code) noexcept {
  switch (code) {
    case Errc::leader_not_available:
    case Errc::not_leader_or_follower:
    case Errc::request_timed_out:
    case Errc::coordinator_load_in_progress:
    case Errc::coordinator_not_available:
    case Errc::not_coordinator:
    case Errc::not_enough_replicas:
    case Errc::not_enough_replicas_after_append:
    case Errc::not_controller:
    case Errc::concurrent_transactions:
    case Errc::storage_error:
    case Errc::fenced_leader_epoch:
    case Errc::unknown_leader_epoch:
    case Errc::unstable_offset_commit:
      return true;
    default:
      return false;
  }
}

bool is_retriable(const Error& error) noexcept {
  return error.code().category() == error_category() &&
         is_retriable(static_cast<Errc>(error.code().value()));
}

Status to_status(const Error& error) {
  if (error.code().category() == error_category())
    return {static_cast<Errc>(error.code().value()), error.context()};
  const bool can_skip = detail::cause_of(error) == detail::Cause::unreadable_range;
  return {Errc::storage_error, error.message(), can_skip ? error.damaged_offsets() : std::nullopt};
}

std::string some_partitions(std::size_t count, const TopicPartition& example) {
  const std::string one = "partition " + std::to_string(example.partition);
  if (count == 1) return one + " of '" + example.topic + "'";
  return std::to_string(count) + " partitions of '" + example.topic + "', such as " + one;
}

std::string to_text(const Uuid& id) {
  constexpr std::string_view digits =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
  std::string out;
  unsigned bits = 0;
  unsigned count = 0;
  for (const std::uint8_t byte : id) {
    bits = bits << 8 | byte;
    for (count += 8; count >= 6; count -= 6) out += digits[(bits >> (count - 6)) & 63];
  }
  out += digits[(bits << (6 - count)) & 63];
  return out;
}

}  // namespace varve::inline v0::stream
