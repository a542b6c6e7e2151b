// Append: the JSON records of one request, and its errors in the terms of HTTP.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "gateway/record_append.hpp"
#include "http/call.hpp"

namespace varve::inline v0::http {

// Throws unless the client may write to the topic, which exists or which the client may create.
void authorize_append(const Call& call, const std::string& topic);

// Finds or creates the topic. `next` runs before this returns if the topic exists.
void open_topic(Call& call, const std::string& topic, std::function<void(stream::TopicPtr)> next);

struct Append {
  // Encodes the records. If they make several batches, throws unless the topic accepts all of them.
  // For any thread.
  void prepare(const Context& context, const stream::TopicPtr& topic);

  // If the topic does not exist, throws unless it would accept the records. For any thread.
  void check_new_topic(const Context& context, const std::string& name) const;

  // Runs `next` when every batch has its result. Sends nothing if a partition is offline.
  void send(Call& call, std::function<void()> next) const;

  // After send(): throws if the topic has refused the records of the only batch.
  void require_accepted() const;

  gateway::RecordAppend::Source records{};  // may throw a Failure; prepare() releases it
  gateway::AppendOptions options{.split = true};
  std::shared_ptr<gateway::RecordAppend> batches{};  // from prepare()
};

}  // namespace varve::inline v0::http
