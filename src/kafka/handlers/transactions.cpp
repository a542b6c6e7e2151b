// Requests of idempotent and transactional producers.
#include <re2/re2.h>

#include <algorithm>
#include <chrono>
#include <memory>

#include "kafka/handlers/brokers.hpp"
#include "kafka/handlers/support.hpp"
#include "kafka/wire/pattern_syntax.hpp"
#include "varve/environment.hpp"

namespace varve::inline v0::kafka {
namespace {

// The code of a stale epoch. Versions before `first_version` do not know producer_fenced.
Code fenced_code(const Call& call, int first_version = 2) {
  return call.version() >= first_version ? Code::producer_fenced : Code::invalid_producer_epoch;
}

Code transaction_error(Code code, Code fenced) {
  return code == Code::producer_fenced ? fenced : coordinator_error(code);
}

// A producer has one connection to its coordinator, so it has abandoned all but the newest.
template <class Request>
stream::TransactionRef transaction_of(const Call& call, const Request& request) {
  return {request.transactional_id,
          {request.producer_id, request.epoch},
          call.session().presence.connected()};
}

// The reply to a request with transaction_of(). A client that still uses a connection that counts
// as abandoned repeats the request on a new one.
Code conclude(Call& call, Code code) {
  if (code == Code::none) call.session().presence.note_accepted();
  if (code != stream::late_request) return transaction_error(code, fenced_code(call));
  call.outcome.disconnect =
      "a transactional request came on a connection that is older than its producer's latest one, "
      "or than the coordinator";
  return Code::not_coordinator;
}

auto conclude_into(Call& call, auto& response) {
  return [&call, &response](Code code) { response.error = conclude(call, code); };
}

Code authorize_idempotence(const Call& call) {
  const auto& access = call.context().options.security.access;
  if (access && access->allows_any(call.session().principal, Operation::write, ResourceType::topic))
    return Code::none;
  return call.authorize_cluster(Operation::idempotent_write);
}

// The states that the request selects. Names that are not states go to the response.
std::set<stream::TransactionState> selected_states(const wire::ListTransactionsRequest& request,
                                                   wire::ListTransactionsResponse& response) {
  using enum stream::TransactionState;
  std::set all{empty, ongoing, prepare_commit, prepare_abort, complete_commit, complete_abort};
  if (request.states.empty()) return all;
  std::set<stream::TransactionState> selected;
  for (const std::string& name : request.states) {
    const auto found =
        std::find_if(all.begin(), all.end(), [&](auto state) { return to_text(state) == name; });
    if (found != all.end()) selected.insert(*found);
    // Kafka has two more states, which no transaction has here.
    if (found == all.end() && name != "PrepareEpochFence" && name != "Dead")
      response.unknown_states.push_back(name);
  }
  return selected;
}

// Null if all ids match. The memory limit bounds the work on the socket thread.
std::shared_ptr<const RE2> compile_id_pattern(const wire::NullableString& pattern) {
  if (!pattern || pattern->empty()) return nullptr;
  RE2::Options options(RE2::Quiet);
  options.set_max_mem(256 << 10);
  return std::make_shared<const RE2>(wire::to_re2_syntax(*pattern), options);
}

}  // namespace

void handle(Call& call, wire::InitProducerIdRequest& request,
            wire::InitProducerIdResponse& response) {
  response.error = request.transactional_id ? authorize_transaction(call, *request.transactional_id)
                                            : authorize_idempotence(call);
  if (response.error != Code::none) return;
  call.send(stream::InitProducer{request.transactional_id,
                                 stream::Millis(request.timeout_ms),
                                 {request.producer_id, request.epoch}},
            [&call, &response](const auto& result) {
              response.error = transaction_error(result.status.code, fenced_code(call, 4));
              response.producer_id = result.producer.id;
              response.epoch = result.producer.epoch;
            });
}

void handle(Call& call, wire::AddPartitionsToTxnRequest& request,
            wire::PartitionErrorsResponse& response) {
  const auto check =
      topic_check(call, Operation::write, authorize_transaction(call, request.transactional_id));
  std::vector<stream::TopicPartition> partitions;
  std::vector<Code*> errors;
  for_each_partition(request.topics, response.topics, check,
                     [&](const std::string& topic, std::int32_t index, auto& answer) {
                       partitions.push_back({topic, index});
                       errors.push_back(&answer.error);
                       answer.error = Code::operation_not_attempted;
                     });
  // All partitions are added, or none.
  std::size_t count = 0;
  for (const auto& topic : request.topics) count += topic.partitions.size();
  if (partitions.empty() || partitions.size() != count) return;
  call.send(
      stream::AddPartitionsToTransaction{transaction_of(call, request), std::move(partitions)},
      [&call, errors](const stream::ItemErrors& result) {
        for (std::size_t i = 0; i < errors.size(); ++i)
          *errors[i] = conclude(call, result.items.at(i));
      });
}

void handle(Call& call, wire::AddOffsetsToTxnRequest& request, wire::ErrorResponse& response) {
  response.error = authorize_transaction(call, request.transactional_id);
  if (response.error == Code::none)
    response.error = authorize_group(call, Operation::read, request.group);
  if (response.error != Code::none) return;
  call.send(stream::AddOffsetsToTransaction{transaction_of(call, request), request.group},
            conclude_into(call, response));
}

void handle(Call& call, wire::EndTxnRequest& request, wire::EndTxnResponse& response) {
  response.error = authorize_transaction(call, request.transactional_id);
  if (response.error != Code::none) return;
  if (call.version() < 5) {
    return call.send(stream::EndTransaction{transaction_of(call, request), request.commit},
                     conclude_into(call, response));
  }
  call.send(stream::EndTransactionEpoch{transaction_of(call, request), request.commit},
            [&call, &response](const stream::InitProducerResult& next) {
              response.error = conclude(call, next.status.code);
              response.producer_id = next.producer.id;
              response.epoch = next.producer.epoch;
            });
}

void send_commit(Call& call, stream::CommitOffsets commit, stream::Done<stream::ItemErrors> next) {
  if (commit.transactional_id.empty() || call.version() < 5)
    return call.send(std::move(commit), std::move(next));
  const stream::JoinTransaction join{
      {commit.transactional_id, commit.producer}, {}, commit.member.group};
  call.send(join, [&call, commit = std::move(commit), next = std::move(next)](Code code) {
    code == Code::none ? call.send(commit, next) : next(commit.failed({code}));
  });
}

// Only for operators. A commit from anyone but the coordinator could tear the transaction.
void handle(Call& call, wire::WriteTxnMarkersRequest& request,
            wire::WriteTxnMarkersResponse& response) {
  const Code denied =
      call.allows(Operation::cluster_action, ResourceType::cluster, auth::cluster_name)
          ? Code::none
          : call.authorize_cluster(Operation::alter);
  response.markers.reserve(request.markers.size());
  for (auto& marker : request.markers) {
    const auto check = [&](std::string_view topic) {
      if (denied != Code::none || marker.commit) return first_error(denied, Code::invalid_request);
      return call.catalog().topic(topic) ? Code::none : Code::unknown_topic_or_partition;
    };
    const auto abort = [&](const std::string& topic, std::int32_t index, auto& answer) {
      audit_of(call).abort_transaction(
          stream::AbortTransaction{
              {topic, index}, {marker.producer_id, marker.epoch}, marker.coordinator_epoch},
          call.then<stream::Status>([&answer](const stream::Status& status) {
            answer.error = partition_error(status.code);
          }));
    };
    response.markers.push_back({marker.producer_id});
    for_each_partition(marker.topics, response.markers.back().topics, check, abort);
  }
}

void handle(Call& call, wire::DescribeTransactionsRequest& request,
            wire::DescribeTransactionsResponse& response) {
  Seen seen;
  for (const std::string& id : request.ids)
    if (seen.first(id)) response.transactions.emplace_back().id = id;
  for (auto& answer : response.transactions) {
    answer.error = call.authorize(Operation::describe, ResourceType::transactional_id, answer.id);
    if (answer.error != Code::none) continue;
    const auto reply = [&call, &answer](const stream::TransactionDescription& transaction) {
      answer.error = coordinator_error(transaction.error);
      if (answer.error != Code::none) return;
      answer.state = to_text(transaction.state);
      answer.timeout_ms = static_cast<std::int32_t>(transaction.timeout.count());
      answer.start_time_ms = transaction.start_time;
      answer.producer_id = transaction.producer.id;
      answer.epoch = transaction.producer.epoch;
      for (const auto& [topic, partition] : transaction.partitions)
        if (call.allows(Operation::describe, ResourceType::topic, topic))
          partitions_of(answer.topics, topic).push_back(partition);
    };
    call.send(stream::DescribeTransaction{answer.id}, reply);
  }
}

void handle(Call& call, wire::ListTransactionsRequest& request,
            wire::ListTransactionsResponse& response) {
  const auto states = selected_states(request, response);
  const auto pattern = compile_id_pattern(request.id_pattern);
  if (pattern && !pattern->ok()) {
    response.error = Code::invalid_regular_expression;
    return;
  }
  using Transactions = stream::Listing<stream::TransactionDescription>;
  const auto reply = [&call, &request, &response, states,
                      pattern](const Transactions& transactions) {
    response.error = Brokers(call).listing_error(transactions.error);
    const std::set producers(request.producer_ids.begin(), request.producer_ids.end());
    const auto now = std::chrono::duration_cast<stream::Millis>(
        call.service().options().environment->now().time_since_epoch());
    for (const stream::TransactionDescription& one : transactions.items) {
      if (!states.contains(one.state) ||
          (!producers.empty() && !producers.contains(one.producer.id)) ||
          (request.duration_ms >= 0 && now.count() - one.start_time <= request.duration_ms) ||
          !call.allows(Operation::describe, ResourceType::transactional_id, one.transactional_id) ||
          (pattern && !RE2::FullMatch(one.transactional_id, *pattern)))
        continue;
      response.transactions.push_back(
          {one.transactional_id, one.producer.id, std::string(to_text(one.state))});
    }
  };
  call.send(stream::ListTransactions{}, reply);
}

}  // namespace varve::inline v0::kafka
