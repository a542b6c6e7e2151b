// The restores after which the transactional producers have been fenced.
#pragma once

#include <optional>
#include <string>

#include "stream/base/context.hpp"
#include "stream/base/store.hpp"
#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {

inline constexpr const char* restore_prefix = "restore/";

// The entry to store once the producers are fenced; nullopt if BrokerOptions::restore_name is not
// set, or `table` has it already.
std::optional<KeyValue> find_new_restore(Context& context, const auto& table) {
  const std::string& name = context.options.restore_name;
  if (name.empty() || table.get(restore_prefix + name)) return std::nullopt;
  context.log(LogLevel::warn, "restore_noted", {{"name", name}});
  return KeyValue{restore_prefix + name, WireWriter::versioned().take()};
}

}  // namespace varve::inline v0::stream
