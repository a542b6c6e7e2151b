// The topics that an administrator has given a queue. A group's progress forgets a topic that is
// deleted, and has any topic that a member names.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/catalog.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* queue_topics_space = "queues";

// Empty for a queue that its first worker has created.
inline std::set<std::string> stored_queue_topics(const Catalog& catalog, const std::string& queue) {
  std::set<std::string> names;
  for (const KeyValue& one : catalog.values(queue_topics_space)) {
    const std::size_t slash = one.key.rfind('/');
    if (one.key.compare(0, slash, queue) == 0) names.insert(one.key.substr(slash + 1));
  }
  return names;
}

// Each topic has its own key, so that concurrent additions are all kept.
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

}  // namespace varve::inline v0::stream
