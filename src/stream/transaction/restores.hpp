// Restore: a start on data that may lack the beginning of the producers' transactions.
#pragma once

#include <optional>
#include <string>

#include "stream/base/context.hpp"
#include "stream/format/wire.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* restore_prefix = "restore/";

struct Restore {
  // There is one if the directory is a copy, or `table` lacks BrokerOptions::restore_name.
  // `has_producers`: there are transactional ids, which a restore could harm.
  static Restore find(Context& context, const auto& table, bool has_producers) {
    const std::string& name = context.options.restore_name;
    const std::string key = restore_prefix + name;
    Restore found{context.stamp.is_copy()};
    if (!name.empty() && !table.get(key)) found.entry = {key, WireWriter::versioned().take()};
    if (found.needs_fencing()) {
      context.log(LogLevel::warn, "restore_noted", {{"name", found.entry ? name : std::string()}});
    } else if (has_producers && !context.stamp.is_known()) {
      context.log(LogLevel::warn, "restore_unknown",
                  {{"advice",
                    "the directory had no stamp; if it is from a backup, start again with a new "
                    "broker.restore_name"}});
    }
    return found;
  }

  bool needs_fencing() const { return is_copy || entry; }

  // Call it at every start of the transaction coordinator, once any fencing is stored.
  static void confirm(Context& context) {
    context.executor.post_flush([&context] { context.stamp.confirm(); });
  }

  bool is_copy = false;
  std::optional<KeyValue> entry{};  // to store once the producers are fenced
};

}  // namespace varve::inline v0::stream
