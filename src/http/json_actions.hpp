// JsonCall: one line of the JSON protocol and its reply.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/record_append.hpp"
#include "http/call.hpp"
#include "http/fields.hpp"

namespace varve::inline v0::http {

class JsonCall final : public Call {
 public:
  // `wake` is called when there is a `reply`. `turn` chooses the partition of writes.
  JsonCall(Context& shared, auth::Principal who, std::uint32_t turn, std::function<void()> wake);

  // Every request starts here. Both throw a Failure. `parser` holds the request until run() returns.
  void parse(json_form::JsonParser& parser, std::string_view line,
             const std::string& default_topic);
  void run();

  // Whether run() has left a write to an existing topic for append_all().
  bool awaits_append() const noexcept { return topic_ != nullptr && !is_finished(); }

  // Appends such writes of one connection, with one batch for those in a row to the same partition.
  // Each gets the reply that it would get alone.
  static void append_all(std::vector<std::shared_ptr<JsonCall>> writes);

  void respond(unsigned status, std::string line);
  void fail(const Failure& failure) override;

  // Writes to existing topics overlap, so that they share flushes. All else runs alone.
  bool runs_alone = false;
  bool closes = false;  // the connection, after the reply
  std::string reply{};

 private:
  void log_in_with(const ParsedFields& fields);
  void write(const ParsedFields& fields);
  static bool append_as_batch(std::span<const std::shared_ptr<JsonCall>> writes);
  void append_alone();
  void acknowledge(const gateway::RecordAppend::Stored& stored);
  void read(const ParsedFields& fields);

  const std::uint32_t turn_;
  const std::function<void()> wake_;
  const json_form::JsonValue* request_ = nullptr;

  // Of a write.
  json_form::JsonRecord record_;
  Ack ack_ = Ack::disk;
  stream::TopicPtr topic_;  // if it existed when the line arrived
  std::int32_t partition_ = 0;
};

}  // namespace varve::inline v0::http
