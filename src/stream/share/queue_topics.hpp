// The topics that a queue was given. They make a share group a queue, which loses no job by default;
// one that a Kafka client has created has none. A group's progress forgets a topic that is deleted,
// and has any topic that a member names.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

// Each topic has its own key, QUEUE/TOPIC, so that concurrent additions are all kept.
inline constexpr const char* queue_topics_space = "queues";

// By queue, of those whose keys begin with `prefix`.
inline std::map<std::string, std::set<std::string>> all_queue_topics(const Catalog& catalog,
                                                                     std::string_view prefix = {}) {
  std::map<std::string, std::set<std::string>> all;
  for (const KeyValue& one : catalog.values(queue_topics_space, prefix)) {
    const std::size_t slash = one.key.rfind('/');
    all[one.key.substr(0, slash)].insert(one.key.substr(slash + 1));
  }
  return all;
}

inline std::set<std::string> stored_queue_topics(const Catalog& catalog, const std::string& queue) {
  return std::move(all_queue_topics(catalog, queue + '/')[queue]);
}

inline bool is_queue(const Catalog& catalog, const std::string& group) {
  return !stored_queue_topics(catalog, group).empty();
}

inline void store_queue_topics(Catalog& catalog, const std::string& queue,
                               const std::set<std::string>& names, bool are_kept,
                               Done<Status> done) {
  std::vector<KeyValue> changes;
  for (const std::string& name : names) {
    changes.push_back({queue + '/'});
    changes.back().key += name;
    if (are_kept) changes.back().value = WireWriter::versioned().take();
  }
  if (changes.empty()) return done({});
  catalog.write_values(queue_topics_space, std::move(changes), std::move(done));
}

// Whether a queue other than `queue`, which may be deleted by now, has resent jobs to the topic.
bool has_foreign_resends(const Catalog& catalog, const std::string& topic,
                         const std::string& queue);
// Stores that `queue` resends jobs to these topics, and forgets the topics that no longer exist.
VARVE_EXPORT void store_resends(Catalog& catalog, const std::string& queue,
                                const std::vector<std::string>& topics, Done<Status> done);

// Errc::unsupported_version for `what` while a node of the cluster may lack protocol_level_queues.
VARVE_EXPORT Status check_queue_level(const Catalog& catalog, std::string_view what);

// How a queue creates a topic for its jobs or its dead letters.
CreateTopicRequest queue_topic_request(const Catalog& catalog, std::string name);

}  // namespace varve::inline v0::stream
