// ShareFetch and ShareAcknowledge.
#include <algorithm>
#include <limits>
#include <map>

#include "kafka/handlers/support.hpp"
#include "stream/share/share_session.hpp"

namespace varve::inline v0::kafka {
namespace {

using stream::ShareId;
using ShareAnswer = wire::ShareFetchResponse::Partition;
using ShareAnswers = std::map<ShareId, ShareAnswer>;

// Clients repeat a failed share fetch at once.
constexpr stream::Millis share_retry_pause{100};

// A fetching client does not know that the coordinator is involved, and fails on its codes.
Code share_partition_error(Code code) {
  if (code == Code::group_id_not_found) return Code::unknown_topic_or_partition;
  const bool moves = stream::is_retriable(code) && code != Code::storage_error;
  return moves ? Code::not_leader_or_follower : partition_error(code);
}

// Clients repeat an acknowledgement after this code, but give it up after a change of the leader.
Code share_acknowledge_error(Code code) {
  const bool is_gone = code == Code::unknown_topic_or_partition || code == Code::unknown_topic_id;
  const Code error = share_partition_error(code);
  return error == Code::not_leader_or_follower && !is_gone ? Code::coordinator_not_available
                                                           : error;
}

Code authorize_share(const Call& call, const ShareId& id) {
  const stream::TopicPtr topic = call.catalog().topic(id.topic);
  return topic ? authorize_topic(call, Operation::read, topic->name) : Code::unknown_topic_id;
}

Code check_share_sender(const Call& call, const auto& request) {
  constexpr std::size_t member_bytes_max = 255;
  constexpr std::size_t group_bytes_max = 4096;
  if (!request.group || request.group->size() > group_bytes_max) return Code::invalid_request;
  const bool has_member =
      request.member && !request.member->empty() && request.member->size() <= member_bytes_max;
  return first_error(authorize_group(call, Operation::read, *request.group),
                     has_member ? Code::none : Code::invalid_request);
}

// A batch has one type for all its offsets, or one for each. Returns false if it is malformed.
bool add_share_verdicts(const wire::ShareAcknowledgements::Batch& batch, bool renews,
                        std::vector<stream::ShareVerdicts::Range>& ranges) {
  if (batch.first_offset < 0 || batch.last_offset < batch.first_offset ||
      batch.last_offset == std::numeric_limits<std::int64_t>::max())
    return false;
  const std::int64_t count = batch.last_offset - batch.first_offset + 1;
  if (batch.types.size() != 1 && std::ssize(batch.types) != count) return false;
  std::int64_t next = batch.first_offset;
  for (const std::int8_t type : batch.types) {
    const auto verdict = static_cast<stream::ShareVerdict>(type);
    if (verdict > (renews ? stream::ShareVerdict::renew : stream::ShareVerdict::reject))
      return false;
    if (ranges.empty() || ranges.back().end != next || ranges.back().verdict != verdict)
      ranges.push_back({next, next, verdict});
    next += count / std::ssize(batch.types);
    ranges.back().end = next;
  }
  return true;
}

// `next` gets an answer for each partition of the request, with its `acknowledge_error`.
void acknowledge_shares(Call& call, const auto& request, stream::ShareSession& session,
                        const std::function<void(ShareAnswers)>& next) {
  ShareAnswers answers;
  std::vector<stream::ShareVerdicts> items;
  std::vector<ShareId> sent;
  for (const auto& topic : request.topics) {
    for (const wire::ShareAcknowledgements& partition : topic.partitions) {
      stream::ShareVerdicts item{{topic.id, partition.index}};
      Code& error = answers[item.id].acknowledge_error;
      if (partition.batches.empty()) continue;
      for (const auto& batch : partition.batches)
        if (!add_share_verdicts(batch, request.renews, item.ranges)) error = Code::invalid_request;
      if (error == Code::none) error = authorize_share(call, item.id);
      if (error != Code::none) continue;
      sent.push_back(item.id);
      items.push_back(std::move(item));
    }
  }
  const bool closes = request.epoch == ShareSessions::closing_epoch;
  if (items.empty() && !closes) return next(std::move(answers));
  auto done =
      call.then<stream::ItemErrors>([answers, sent, next](const stream::ItemErrors& result) {
        ShareAnswers all = answers;
        for (std::size_t i = 0; i < sent.size(); ++i) {
          Code& error = all[sent[i]].acknowledge_error;
          error = first_error(error, share_acknowledge_error(result.items.at(i)));
        }
        next(std::move(all));
      });
  if (closes) return session.close(std::move(items), std::move(done));
  session.acknowledge(std::move(items), std::move(done));
}

template <class Partition>
void add_share_answer(std::vector<wire::ShareTopic<Partition>>& topics, const ShareId& id,
                      Partition answer) {
  if (topics.empty() || topics.back().id != id.topic) topics.push_back({id.topic});
  answer.index = id.partition;
  topics.back().partitions.push_back(std::move(answer));
}

void set_share_fetched(ShareAnswer& answer, stream::ShareFetched fetched) {
  fetched.status.code = share_partition_error(fetched.status.code);
  set_status(answer, std::move(fetched.status));
  const auto batches = std::make_shared<const stream::Buffer>(std::move(fetched.batches));
  answer.records = {*batches, batches};
  for (const stream::ShareRange& range : fetched.acquired)
    answer.acquired.push_back({range.begin, range.end - 1, range.deliveries});
}

// The rules for response memory are those of Fetch.
stream::ShareFetch to_share_fetch(Call& call, const wire::ShareFetchRequest& request) {
  constexpr std::int32_t allowance = connection_allowance_bytes;
  const auto& pool = call.context().response_memory;
  stream::ShareFetch fetch{
      .wait = std::clamp(stream::Millis(request.wait_ms), stream::Millis(0),
                         call.context().options.limits.idle_timeout),
      .records_max = request.records_max,
      .splits_batches = request.acquire_mode == 1,
      .bytes_min = std::max(request.bytes_min, 1),
      .bytes_max = pool->exhausted() ? std::min(request.bytes_max, allowance) : request.bytes_max};
  fetch.bytes_min = std::min(fetch.bytes_min, call.records_bytes_max);
  fetch.bytes_max = std::min(fetch.bytes_max, call.records_bytes_max);
  const auto held = std::min<std::size_t>(static_cast<std::size_t>(fetch.bytes_min),
                                          call.service().options().fetch_bytes_max);
  if (pool->used() + held <= pool->limit() / 2)
    call.response_lease().add(held);
  else
    fetch.bytes_min = std::min(fetch.bytes_min, allowance);
  fetch.admit = [pool, &lease = call.response_lease()](std::size_t size) {
    lease.reset();
    if (size > connection_allowance_bytes && pool->exhausted()) return false;
    lease.add(size);
    return true;
  };
  return fetch;
}

void fetch_shares(Call& call, const wire::ShareFetchRequest& request,
                  const ShareSessions::Current& current, ShareAnswers answers,
                  wire::ShareFetchResponse& response) {
  stream::ShareFetch fetch = to_share_fetch(call, request);
  for (const ShareId& id : current.partitions) {
    if (fetch.records_max <= 0 || fetch.bytes_max <= 0) break;
    if (const Code refused = authorize_share(call, id); refused == Code::none) {
      fetch.partitions.push_back(id);
    } else {
      answers[id].error = refused;
      fetch.wait = {};
    }
  }
  auto respond = [&call, &response, answers = std::move(answers),
                  asked = fetch.partitions](stream::ShareFetchResult result) {
    ShareAnswers all = answers;
    if (result.error != Code::none)
      for (const ShareId& id : asked) all[id].error = share_partition_error(result.error);
    for (stream::ShareFetched& one : result.items) {
      ShareAnswer& answer = all[one.id];
      set_share_fetched(answer, std::move(one));
    }
    bool failed = call.context().response_memory->exhausted();
    bool delivers = false;
    for (auto& [id, answer] : all) {
      failed = failed || answer.error != Code::none;
      delivers = delivers || !answer.acquired.empty();
      add_share_answer(response.topics, id, std::move(answer));
    }
    if (failed && !delivers) call.outcome.pause = share_retry_pause;
  };
  if (fetch.partitions.empty()) return respond({});
  call.on_interrupt(current.session->fetch(
      std::move(fetch), call.then<stream::ShareFetchResult>(std::move(respond))));
}

// Sets the response's error if it returns no session.
ShareSessions::Current advance_share_session(Call& call, const ShareSessions::Step& step,
                                             auto& response) {
  Context& context = call.context();
  auto current = context.share_sessions->advance(step, call.session(),
                                                 context.options.limits.share_sessions_max);
  set_status(response, current.status);
  if (response.error == Code::share_session_limit_reached) call.outcome.pause = share_retry_pause;
  if (!current.session) return current;
  const stream::GroupSettings settings = current.session->settings();
  response.lock_ms = static_cast<std::int32_t>(settings.lock_duration.count());
  // A session copies only what its client could read and append by itself.
  const std::string& target = settings.dead_letter_topic;
  const bool may_write =
      !target.empty() && call.allows(Operation::write, ResourceType::topic, target);
  current.session->restrict_dead_letters(may_write ? target : "");
  return current;
}

}  // namespace

void handle(Call& call, wire::ShareFetchRequest& request, wire::ShareFetchResponse& response) {
  response.error = check_share_sender(call, request);
  if (response.error != Code::none) return;
  if (request.acquire_mode != 0 && request.acquire_mode != 1)
    return set_status(response, {Code::invalid_request, "the acquire mode is unknown"});
  if (request.renews && (request.wait_ms != 0 || request.bytes_min != 0 || request.bytes_max != 0 ||
                         request.records_max != 0))
    return set_status(response, {Code::invalid_request, "a request that renews must not fetch"});
  ShareSessions::Step step{{*request.group, *request.member}, request.epoch};
  for (const auto& topic : request.topics) {
    for (const auto& partition : topic.partitions) {
      if (request.epoch == ShareSessions::opening_epoch && !partition.batches.empty())
        return set_status(response, {Code::invalid_request, "a new session cannot acknowledge"});
      step.added.push_back({topic.id, partition.index});
    }
  }
  for (const auto& topic : request.forgotten)
    for (const std::int32_t index : topic.partitions) step.removed.push_back({topic.id, index});
  const auto current = advance_share_session(call, step, response);
  if (!current.session) return;
  call.on_interrupt([&request] { request.wait_ms = 0; });  // until the fetch begins
  acknowledge_shares(call, request, *current.session,
                     [&call, &request, &response, current](ShareAnswers answers) {
                       fetch_shares(call, request, current, std::move(answers), response);
                     });
}

void handle(Call& call, wire::ShareAcknowledgeRequest& request,
            wire::ShareAcknowledgeResponse& response) {
  const bool opens = request.epoch == ShareSessions::opening_epoch;
  response.error = first_error(check_share_sender(call, request),
                               opens ? Code::invalid_share_session_epoch : Code::none);
  if (response.error != Code::none) return;
  const auto current =
      advance_share_session(call, {{*request.group, *request.member}, request.epoch}, response);
  if (!current.session) return;
  acknowledge_shares(call, request, *current.session, [&response](const ShareAnswers& answers) {
    for (const auto& [id, answer] : answers)
      add_share_answer(response.topics, id, {.error = answer.acknowledge_error});
  });
}

}  // namespace varve::inline v0::kafka
