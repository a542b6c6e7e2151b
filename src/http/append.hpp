// Append: the records of one request on their way to a topic.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "http/call.hpp"

namespace varve::inline v0::http {

// Throws unless the client may write to the topic, which exists or which the client may create.
void authorize_append(const Call& call, const std::string& topic);

// Finds or creates the topic. `next` runs before this returns if the topic exists.
void open_topic(Call& call, const std::string& topic, std::function<void(stream::TopicPtr)> next);

class Append : public std::enable_shared_from_this<Append> {
 public:
  struct Stored {
    std::int32_t partition = 0;
    std::int64_t offset = -1;  // -1: not acknowledged
    std::int64_t timestamp = 0;
  };

  // Encodes the records, and throws unless the topic accepts all of them. For any thread.
  void prepare(const stream::Service& service, stream::TopicPtr topic);

  // If the topic does not exist, throws what prepare() would after its creation. For any thread.
  void check_new_topic(const stream::Service& service, const std::string& name) const;

  // Runs `next` when every batch has its result. Sends nothing if a partition is offline.
  void send(Call& call, const std::function<void()>& next);

  std::vector<json_form::JsonRecord> records{};  // prepare() consumes them
  std::optional<std::int64_t> partition{};       // otherwise chosen by key
  std::uint32_t turn = 0;                        // chooses the partition of records without a key
  Ack ack = Ack::disk;

  std::vector<Stored> stored{};  // in the order of the records
  stream::Status status{};       // of the first batch that failed

 private:
  struct Batch {
    std::int32_t partition = 0;
    std::vector<std::size_t> records{};
    stream::Buffer bytes{};
  };

  void encode(const stream::Service& service);
  void check(const stream::Service& service, const Batch& batch) const;
  void send_batches(Call& call, const std::function<void()>& next);
  void note_result(const Batch& batch, stream::ProduceResult result);

  stream::TopicPtr topic_;
  std::vector<Batch> batches_;
  std::size_t pending_ = 0;
};

}  // namespace varve::inline v0::http
