// The text forms in which read and consume print a record.
#pragma once

#include <optional>
#include <string>

#include "varve/types.hpp"

namespace varve::cli {

struct OutputFormat {
  bool json = false;
  bool keys = false;
};

// Replaces `line` with the value, after the key and a tab if `format` asks for keys.
inline void format_record_line(const OutputFormat& format, const std::optional<Bytes>& key,
                               const std::optional<Bytes>& value, std::string& line) {
  line.clear();
  if (format.keys) line.append(text(key.value_or(Bytes{}))).append(1, '\t');
  line.append(text(value.value_or(Bytes{})));
}

}  // namespace varve::cli
