#include "http/append.hpp"

#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::http {
namespace {

std::shared_ptr<gateway::RecordAppend> encode(const Append& append, const Context& context,
                                              const stream::TopicPtr& topic) {
  // A malformed record is reported before a missing partition.
  std::optional<std::int32_t> missing;
  std::size_t added = 0;
  const auto source = [&](const gateway::RecordAppend::Add& add) {
    append.records([&](const Record& record, std::optional<std::int32_t> asked) {
      if (missing) return;
      if (asked && !append.options.partition && *asked >= std::ssize(topic->partitions)) {
        missing = asked;
        return;
      }
      add(record, asked);
      ++added;
    });
  };
  auto batches = std::make_shared<gateway::RecordAppend>(topic, append.options);
  const stream::Status encoded = batches->encode(*context.service, *context.topic_rules, source);
  if (append.options.partition) existing_partition(*topic, *append.options.partition);
  if (missing) existing_partition(*topic, *missing, fmt::format("records[{}].partition", added));
  require_ok(encoded);
  return batches;
}

void throw_refusal(std::optional<gateway::Refusal> refusal) {
  if (!refusal) return;
  if (refusal->fault)
    refusal->status.message = fmt::format("record {}{}", refusal->record, *refusal->fault);
  throw Failure(refusal->status, fmt::format("records[{}]", refusal->record));
}

}  // namespace

void authorize_append(const Call& call, const std::string& topic) {
  call.authorize(Operation::write, ResourceType::topic, topic);
  if (call.catalog().topic(topic)) return;
  if (const stream::Status valid = stream::check_topic_name(topic); !valid.ok())
    throw Failure(valid, "topic");
  if (!call.service().options().auto_create_topics)
    throw Failure(404, "unknown_topic",
                  fmt::format("the topic {} does not exist; create it first", in_quotes(topic)));
  call.authorize_creation(topic);
}

void open_topic(Call& call, const std::string& topic, std::function<void(stream::TopicPtr)> next) {
  authorize_append(call, topic);
  if (stream::TopicPtr found = call.catalog().topic(topic)) return next(std::move(found));
  call.authorize_creation(topic);  // it may have been deleted since the check above
  call.audit().resolve_topic(
      topic, call.then<stream::TopicResult>([next = std::move(next)](stream::TopicResult result) {
        require_ok(result.status);
        next(std::move(result.topic));
      }));
}

void Append::prepare(const Context& context, const stream::TopicPtr& topic) {
  batches = encode(*this, context, topic);
  records = nullptr;
  // Nothing is appended if one batch is invalid. The broker checks a single batch itself.
  if (batches->batch_count() > 1)
    throw_refusal(batches->check(*context.service, *context.topic_rules));
}

void Append::check_new_topic(const Context& context, const std::string& name) const {
  const stream::Service& service = *context.service;
  if (service.catalog().topic(name)) return;
  const auto planned = encode(*this, context, gateway::planned_topic(service, name));
  throw_refusal(planned->check(service, *context.topic_rules));
}

void Append::send(Call& call, std::function<void()> next) const {
  batches->send(call, [next = std::move(next)](const stream::Status& online) {
    require_ok(online);
    next();
  });
}

void Append::require_accepted() const {
  std::optional<gateway::Refusal> failed = batches->failure();
  if (!failed || batches->batch_count() > 1) return;
  if (failed->fault || failed->status.code == stream::Errc::message_too_large ||
      failed->status.code == stream::Errc::invalid_record)
    throw_refusal(std::move(failed));
}

}  // namespace varve::inline v0::http
