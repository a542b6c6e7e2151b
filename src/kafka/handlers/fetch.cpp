// Fetch, with or without a session.
#include <algorithm>
#include <chrono>
#include <limits>

#include "kafka/handlers/fetch_loan.hpp"
#include "kafka/handlers/support.hpp"
#include "varve/environment.hpp"

namespace varve::inline v0::kafka {
namespace {

using FetchAnswer = wire::FetchResponse::Partition;

constexpr std::chrono::milliseconds fetch_retry_pause{100};

struct Fetched {
  stream::FetchResult partitions{};
  bool withheld = false;  // the records did not fit the response memory
  // As in FetchSession::Changes.
  std::vector<stream::FetchSession::Member> members{};
  bool ends_session = false;
};

// Sets the name if the request has an ID, and returns whether there is one.
bool name_fetch_topic(const Call& call, auto& topic) {
  if (call.version() < 13) return true;
  const stream::TopicPtr found = find_readable_topic(call, topic.id);
  if (found) topic.name = found->name;
  return found != nullptr;
}

stream::FetchPartition to_wanted(const std::string& topic,
                                 const wire::FetchRequest::Partition& partition) {
  return {{topic, partition.index},
          partition.offset,
          std::max(partition.bytes_max, 0),
          partition.leader_epoch};
}

// Returns the error of all the topic's partitions, and sets the name if the request has an ID.
Code resolve_fetch_topic(const Call& call, wire::FetchTopic<wire::FetchRequest::Partition>& topic) {
  if (!name_fetch_topic(call, topic)) return Code::unknown_topic_id;
  return authorize_topic(call, Operation::read, topic.name);
}

// Runs on the broker's thread. One append can complete thousands of long polls, so their memory is
// counted, or freed, before the next one is read.
Fetched admit_fetched(stream::FetchResult partitions, const MemoryPool& pool, Lease& lease) {
  lease.reset();
  std::size_t size = 0;
  for (const auto& partition : partitions) size += partition.size_bytes();
  const bool withheld = size > connection_allowance_bytes && pool.exhausted();
  if (!withheld) lease.add(size);
  if (withheld)
    for (auto& partition : partitions) partition.drop_batches();
  return {std::move(partitions), withheld};
}

wire::Records to_wire_records(const stream::FetchedPartition& fetched,
                              std::shared_ptr<const void> owner) {
  const Bytes copied = fetched.batches;
  if (fetched.borrowed.empty()) return {copied, std::move(owner)};
  wire::Records records{{}, std::move(owner)};
  std::size_t position = 0;
  for (const stream::BorrowedBatch& one : fetched.borrowed) {
    records.more.push_back(copied.subspan(position, one.position - position));
    records.more.push_back(one.records);
    position = one.position;
  }
  records.more.push_back(copied.subspan(position));
  return records;
}

void set_fetched(const Call& call, FetchAnswer& answer, const stream::FetchedPartition& fetched,
                 bool read_committed) {
  answer.error = partition_error(fetched.status.code, call.version() >= 6);
  answer.high_watermark = fetched.high_watermark;
  answer.last_stable_offset = fetched.last_stable_offset;
  answer.start_offset = fetched.log_start_offset;
  answer.preferred_replica = fetched.preferred_replica;
  if (read_committed) {
    answer.aborted.emplace();
    for (const auto& aborted : fetched.aborted)
      answer.aborted->push_back({aborted.producer_id, aborted.first_offset});
  }
}

// A waiting fetch holds up to `bytes_min`. Such fetches get half of the pool, and then wait for less.
void limit_fetch_memory(Call& call, stream::FetchRequest& fetch) {
  constexpr std::int32_t allowance = connection_allowance_bytes;
  const MemoryPool& pool = *call.context().response_memory;
  fetch.bytes_max = std::min(fetch.bytes_max, call.records_bytes_max);
  fetch.bytes_min = std::min(fetch.bytes_min, call.records_bytes_max);
  const auto share =
      static_cast<std::int32_t>(pool.fair_share(static_cast<std::size_t>(fetch.bytes_max)));
  const std::int32_t asked = std::exchange(fetch.bytes_max, share);
  // A fetch of many partitions must not sit on request memory that others wait for.
  if (call.context().request_memory->exhausted() &&
      call.leased_bytes() > connection_allowance_bytes) {
    call.outcome.pause = std::min(std::exchange(fetch.wait, {}), fetch_retry_pause);
  }
  if (fetch.bytes_min <= allowance) return;
  const auto held = std::min<std::size_t>(static_cast<std::size_t>(fetch.bytes_min),
                                          call.service().options().fetch_bytes_max);
  if (pool.used() + held > pool.limit() / 2) {
    fetch.bytes_min = allowance;
    return;
  }
  call.response_lease().add(held);
  fetch.bytes_max = std::clamp(fetch.bytes_min, share, asked);
}

void set_all_fetched(Call& call, const std::vector<FetchAnswer*>& answers, Fetched fetched,
                     bool read_committed) {
  if (call.records_bytes_max == 0)
    for (auto& partition : fetched.partitions) partition.drop_batches();
  const auto all = std::make_shared<stream::FetchResult>(std::move(fetched.partitions));
  // The encoded response may wait long for its client, so it keeps only what it has not copied.
  const auto kept = std::make_shared<stream::FetchResult>();
  for (std::size_t i = 0; i < answers.size(); ++i) {
    stream::FetchedPartition& one = all->at(i);
    set_fetched(call, *answers[i], one, read_committed);
    if (one.batches.empty()) continue;
    if (one.size_bytes() < wire::Records::splice_bytes_min)
      answers[i]->records = {one.batches, all};
    else
      answers[i]->records = to_wire_records(kept->emplace_back(std::move(one)), kept);
  }
  if (auto loan = make_loan(kept, call.context().mailbox)) call.outcome.loan = std::move(loan);
  if (fetched.withheld) call.outcome.pause = fetch_retry_pause;
}

void start_fetch(Call& call, stream::FetchRequest fetch, std::vector<FetchAnswer*> answers) {
  const auto& pool = call.context().response_memory;
  limit_fetch_memory(call, fetch);
  const bool read_committed = fetch.isolation == stream::Isolation::read_committed;
  std::vector<std::string> traced_topics;
  if (call.is_traced())
    for (const auto& one : fetch.partitions) traced_topics.push_back(one.from.topic);
  auto done = call.then<Fetched>([&call, answers = std::move(answers), read_committed,
                                  topics = std::move(traced_topics)](Fetched fetched) {
    for (std::size_t i = 0; i < topics.size(); ++i)
      if (const auto& batches = fetched.partitions.at(i).batches; !batches.empty())
        call.trace.note(topics[i], batches);
    set_all_fetched(call, answers, std::move(fetched), read_committed);
  });
  call.on_interrupt(call.service().fetch(
      std::move(fetch),
      [pool, &lease = call.response_lease(), done = std::move(done)](stream::FetchResult result) {
        done(admit_fetched(std::move(result), *pool, lease));
      }));
}

// The request's other partitions are fetched afterwards. A commit cannot end their wait, so that is
// limited.
void fetch_offsets_topic(Call& call, const wire::FetchRequest::Partition& wanted,
                         FetchAnswer& answer, stream::FetchRequest rest,
                         std::vector<FetchAnswer*> rest_answers) {
  stream::FetchRequest own{.wait = rest.wait,
                           .bytes_min = std::min(rest.bytes_min, 1),
                           .bytes_max = std::clamp(wanted.bytes_max, 0, rest.bytes_max)};
  limit_fetch_memory(call, own);
  if (own.bytes_min == 0 || !rest_answers.empty()) own.wait = {};
  const auto interruption = std::make_shared<stream::Interruption>();
  call.on_interrupt([interruption] { interruption->request(); });
  auto done = call.then<Fetched>([&call, &answer, rest = std::move(rest),
                                  others = std::move(rest_answers)](Fetched fetched) mutable {
    const auto size = static_cast<std::int32_t>(fetched.partitions.front().size_bytes());
    const bool read_committed = rest.isolation == stream::Isolation::read_committed;
    set_all_fetched(call, {&answer}, std::move(fetched), read_committed);
    if (others.empty()) return;
    const bool has_news = size > 0 || answer.error != Code::none;
    rest.wait = std::min(rest.wait, stream::Millis(has_news ? 0 : 500));
    rest.bytes_max = std::max(rest.bytes_max - size, 0);
    start_fetch(call, std::move(rest), std::move(others));
  });
  auto admit = [pool = call.context().response_memory, &lease = call.response_lease(),
                done = std::move(done)](stream::FetchedPartition fetched) {
    fetched.status.code = offsets_topic_error(fetched.status.code);
    stream::FetchResult result;
    result.push_back(std::move(fetched));
    done(admit_fetched(std::move(result), *pool, lease));
  };
  call.service().send(
      stream::FetchOffsetsTopic{wanted.offset, own.bytes_max, own.wait, interruption},
      std::move(admit));
}

stream::FetchRequest to_fetch(const Call& call, const wire::FetchRequest& request) {
  stream::FetchRequest fetch{.isolation = to_isolation(request.isolation),
                             .wait = std::clamp(stream::Millis(request.wait_ms), stream::Millis(0),
                                                call.context().options.limits.idle_timeout),
                             .bytes_min = std::max(request.bytes_min, 0),
                             .bytes_max = std::max(request.bytes_max, 0)};
  // TLS and tracing read the records on the socket thread.
  fetch.may_borrow = !call.session().encrypted && !call.is_traced();
  FetchState& state = call.session().fetch;
  if (state.rack != request.rack) {
    state.rack = request.rack;
    state.selector = call.service().open_replica_selector(state.rack);
  }
  fetch.selector = state.selector;
  return fetch;
}

void fetch_without_session(Call& call, wire::FetchRequest& request, wire::FetchResponse& response) {
  stream::FetchRequest fetch = to_fetch(call, request);
  std::size_t count = 0;
  for (const auto& topic : request.topics) count += topic.partitions.size();
  fetch.partitions.reserve(count);
  std::vector<FetchAnswer*> answers;
  answers.reserve(count);
  const wire::FetchRequest::Partition* offsets_wanted = nullptr;
  FetchAnswer* offsets_answer = nullptr;
  response.topics.reserve(request.topics.size());
  for (auto& topic : request.topics) {
    const Code refused = resolve_fetch_topic(call, topic);
    if (refused != Code::none) fetch.wait = {};
    auto& entry = response.topics.emplace_back();
    entry.name = topic.name;
    entry.id = topic.id;
    entry.partitions.reserve(topic.partitions.size());
    for (const auto& partition : topic.partitions) {
      entry.partitions.push_back({.index = partition.index, .error = refused});
      if (refused != Code::none) continue;
      if (offsets_answer == nullptr && partition.index == 0 && is_offsets_topic(call, topic.name)) {
        offsets_wanted = &partition;
        offsets_answer = &entry.partitions.back();
        continue;
      }
      answers.push_back(&entry.partitions.back());
      fetch.partitions.push_back(to_wanted(topic.name, partition));
    }
  }
  if (offsets_answer != nullptr)
    return fetch_offsets_topic(call, *offsets_wanted, *offsets_answer, std::move(fetch),
                               std::move(answers));
  if (!answers.empty()) start_fetch(call, std::move(fetch), std::move(answers));
}

// Returns false if the session cannot go on. A fetch without one then reports the reason.
bool update_fetch_session(const Call& call, wire::FetchRequest& request,
                          stream::FetchSession& session) {
  // Also for a removed topic, or the response would show whether it exists.
  const auto is_readable = [&](auto& topic) {
    return name_fetch_topic(call, topic) && call.catalog().topic(topic.name) &&
           call.allows(Operation::read, ResourceType::topic, topic.name);
  };
  std::vector<stream::TopicPartition> removed;
  for (auto& topic : request.forgotten) {
    if (!is_readable(topic)) return false;
    for (const std::int32_t index : topic.partitions) removed.push_back({topic.name, index});
  }
  std::vector<stream::FetchSession::Member> members;
  for (auto& topic : request.topics) {
    if (!is_readable(topic)) return false;
    for (const auto& partition : topic.partitions)
      members.push_back({to_wanted(topic.name, partition), topic.id});
  }
  return session.update(members, removed);
}

// Opens, continues or closes the connection's session, and returns the error of the request.
Code advance_fetch_session(const Call& call, wire::FetchRequest& request, FetchState& state) {
  constexpr std::int32_t most = std::numeric_limits<std::int32_t>::max();
  const bool is_named = state.session && request.session_id == state.session_id;
  if (request.session_epoch == -1) {
    if (is_named) state.session = nullptr;
    return Code::none;
  }
  if (request.session_epoch == 0) {
    const std::uint64_t random = call.service().options().environment->random();
    state.session = call.service().open_fetch_session();
    state.session_id = static_cast<std::int32_t>(random % most) + 1;
    state.has_topic_ids = call.version() >= 13;
  } else if (!is_named) {
    return wire::code::fetch_session_id_not_found;
  } else if (request.session_epoch != state.next_epoch) {
    return wire::code::invalid_fetch_session_epoch;
  } else if (state.has_topic_ids != (call.version() >= 13)) {
    return wire::code::fetch_session_topic_id_error;
  }
  state.next_epoch = request.session_epoch % most + 1;
  const bool updated = state.session && update_fetch_session(call, request, *state.session);
  if (!updated || state.session->empty()) state.session = nullptr;
  return updated || request.session_epoch == 0 ? Code::none
                                               : wire::code::fetch_session_id_not_found;
}

// Adds an answer for each partition. ACLs may have changed since it entered the session.
std::vector<FetchAnswer*> add_session_answers(Call& call, Fetched& fetched,
                                              wire::FetchResponse& response) {
  Code denied = Code::none;
  for (std::size_t i = 0; i < fetched.members.size(); ++i) {
    const stream::TopicPartition& id = fetched.members[i].wanted.from;
    if (response.topics.empty() || response.topics.back().name != id.topic) {
      response.topics.push_back({id.topic, fetched.members[i].topic_id});
      denied = authorize_topic(call, Operation::read, id.topic);
    }
    response.topics.back().partitions.push_back({.index = id.partition});
    stream::FetchedPartition& one = fetched.partitions.at(i);
    if (denied != Code::none) {
      one = {{denied}};
      fetched.ends_session = true;
    }
    if (call.is_traced() && !one.batches.empty()) call.trace.note(id.topic, one.batches);
  }
  std::vector<FetchAnswer*> answers;
  for (auto& topic : response.topics)
    for (FetchAnswer& answer : topic.partitions) answers.push_back(&answer);
  return answers;
}

void fetch_in_session(Call& call, stream::FetchRequest fetch, wire::FetchResponse& response) {
  FetchState& state = call.session().fetch;
  limit_fetch_memory(call, fetch);
  const bool read_committed = fetch.isolation == stream::Isolation::read_committed;
  auto done = call.then<Fetched>([&call, &state, &response, read_committed](Fetched fetched) {
    const auto answers = add_session_answers(call, fetched, response);
    if (fetched.ends_session) state.session = nullptr;
    if (state.session) response.session_id = state.session_id;
    set_all_fetched(call, answers, std::move(fetched), read_committed);
  });
  auto admit = [pool = call.context().response_memory, &lease = call.response_lease(),
                done = std::move(done)](stream::FetchSession::Changes changes) {
    Fetched fetched = admit_fetched(std::move(changes.results), *pool, lease);
    fetched.members = std::move(changes.members);
    fetched.ends_session = changes.is_last;
    done(std::move(fetched));
  };
  call.on_interrupt(state.session->fetch(std::move(fetch), std::move(admit)));
}

}  // namespace

void handle(Call& call, wire::FetchRequest& request, wire::FetchResponse& response) {
  FetchState& state = call.session().fetch;
  response.error = advance_fetch_session(call, request, state);
  if (response.error != Code::none) return;
  // A batch that is read and then dropped costs its partition a turn, possibly every time.
  if (state.session && request.session_epoch > 0 && call.records_bytes_max == 0) {
    response.session_id = state.session_id;
    return;
  }
  if (state.session && request.session_epoch != -1)
    return fetch_in_session(call, to_fetch(call, request), response);
  fetch_without_session(call, request, response);
}

}  // namespace varve::inline v0::kafka
