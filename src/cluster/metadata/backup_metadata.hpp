// The cluster's metadata as a backup stores it: in the form of a single node's.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cluster/metadata/metadata.hpp"

namespace varve::inline v0::cluster {

// What a single node cannot apply of a topic. It ignores this entry.
struct SavedReplication {
  std::vector<std::uint32_t> factors{};  // by partition
  std::string write_quorum{};            // the topic's setting, if an older release has left it out

  static constexpr const char* quorum_setting = "write.quorum";
  static std::string key(const Uuid& topic) { return "replication/" + stream::to_text(topic); }
  void fields(auto& io) { io(factors, write_quorum); }
};

// `table` has all entries of the metadata table.
Result<std::vector<KeyValue>> backup_metadata(const Metadata& metadata, std::vector<KeyValue> table,
                                              std::string_view cluster_id);

}  // namespace varve::inline v0::cluster
