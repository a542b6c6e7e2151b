// The jobs of queues, as every tool shows them. A queue is a share group.
//
// Each `done` is called as by Service, which must live until then.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/share/resend_group.hpp"

namespace varve::inline v0::stream {

struct QueuePartition {
  TopicPartition id{};
  Status status{};          // of the partition; after an error nothing below is known
  std::int64_t start = -1;  // the first unfinished record
  std::int64_t end = -1;
  std::int64_t lag = -1;
  std::optional<ShareJobs> jobs{};
};

// -1: unknown.
struct QueueCounts {
  std::int64_t ready = -1;
  std::int64_t running = -1;
  std::int64_t delayed = -1;
  std::int64_t dead = -1;      // not resent, whether or not they are in the dead-letter topic
  std::int64_t uncopied = -1;  // those of `dead` that are not
  std::int64_t lag = -1;       // all unfinished records of the queue's topics
};

struct VARVE_EXPORT QueueDescription {
  std::string name{};
  Status status{};  // Errc::group_id_not_found if there is no such queue
  std::int32_t workers = 0;
  std::vector<QueuePartition> partitions{};  // sorted
  std::string dead_letter_topic{};           // empty: none
  std::int64_t dead_letters = 0;             // in that topic, and not resent; -1: unknown
  std::vector<ConfigEntry> settings{};
  std::vector<std::string> own_topics{};  // see queue_topics.hpp
  bool has_hidden_topics = false;         // they are left out, so the jobs cannot be counted

  std::vector<std::string> topics() const;  // its own, and those that it has progress in
  // Where its dead letters may be sent. A worker must not be able to add to them by joining.
  std::vector<std::string> resend_topics() const {
    return own_topics.empty() ? topics() : own_topics;
  }
  QueueCounts counts() const;
};

Status unknown_queue(const std::string& name);

// As DescribeShareGroup, but a queue also exists while the coordinator has no progress for it. So
// none can hold records without being seen.
VARVE_EXPORT void describe_queue_group(Service& service, const std::string& name,
                                       Done<ShareGroupDescription> done);

// One result for each name, in their order.
VARVE_EXPORT void describe_queues(Service& service, const std::vector<std::string>& names,
                                  Done<std::vector<QueueDescription>> done);

// The sorted names that are not less than `from`.
VARVE_EXPORT void list_queues(Service& service, const std::string& from,
                              Done<Listing<std::string>> done);

// Only `status` and `partitions`: how far `queue` has resent the records of `topic`.
void describe_dead_letters(Service& service, const std::string& queue, const std::string& topic,
                           Done<QueueDescription> done);

}  // namespace varve::inline v0::stream
