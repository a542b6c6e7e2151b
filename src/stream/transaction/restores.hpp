// Restore: a start on data that may lack the beginning of the producers' transactions.
#pragma once

#include <string>
#include <vector>

#include "stream/base/context.hpp"
#include "stream/format/wire.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* restore_prefix = "restore/";

// Says that the producers were fenced for that restore. Without a name, it is for one that a cluster
// noticed at protocol level 1. The same entry in the cluster's stored metadata asks for that.
inline KeyValue restore_entry(const std::string& name = {}) {
  return {restore_prefix + name, WireWriter::versioned().take()};
}

struct Restore {
  static bool is_named_anew(const Context& context, const auto& table) {
    const std::string& name = context.options.restore_name;
    return !name.empty() && !table.get(restore_entry(name).key);
  }
  // As find().needs_fencing(), without an event.
  static bool is_due(const Context& context, const auto& table) {
    return context.stamp.is_copy() || is_named_anew(context, table);
  }

  // Whether this node of a cluster has yet to hear that the coordinator has dealt with any restore.
  // A new node may have joined a restored cluster.
  static bool is_undecided(const Context& context) {
    const DirectoryStamp& stamp = context.stamp;
    return !stamp.is_confirmed() &&
           (stamp.was_copy() || stamp.is_new() || !context.options.restore_name.empty());
  }

  // There is one if the directory is a copy, or `table` lacks BrokerOptions::restore_name.
  // `has_producers`: there are transactional ids, which a restore could harm.
  // `is_noticed`: the cluster's metadata has restore_entry().
  static Restore find(Context& context, const auto& table, bool has_producers,
                      bool is_noticed = false) {
    const std::string& name = context.options.restore_name;
    Restore found{context.stamp.is_copy()};
    const bool is_named = is_named_anew(context, table);
    if (is_named) found.entries.push_back(restore_entry(name));
    if (is_noticed && !table.get(restore_entry().key)) found.entries.push_back(restore_entry());
    if (found.needs_fencing()) {
      context.log(LogLevel::warn, "restore_noted", {{"name", is_named ? name : std::string()}});
    } else if (has_producers && !context.stamp.is_known()) {
      context.log(LogLevel::warn, "restore_unknown",
                  {{"advice",
                    "varve cannot tell whether the directory is a copy; if it is, start again with "
                    "a new broker.restore_name"}});
    }
    return found;
  }

  bool needs_fencing() const { return is_copy || !entries.empty(); }

  // Call it at every start of the transaction coordinator, once any fencing is stored.
  static void confirm(Context& context) {
    context.executor.post_flush([&context] { context.stamp.confirm(); });
  }

  bool is_copy = false;
  std::vector<KeyValue> entries{};  // to store once the producers are fenced
};

}  // namespace varve::inline v0::stream
