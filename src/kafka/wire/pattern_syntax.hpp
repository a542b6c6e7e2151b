// The syntax of Kafka's regular expressions, where it exceeds that of older releases of RE2.
#pragma once

#include <string>
#include <string_view>

namespace varve::inline v0::kafka::wire {

// Writes each named group (?<name>...) as (?P<name>...).
inline std::string to_re2_syntax(std::string_view rest) {
  std::string out;
  const auto take = [&](std::size_t size) {
    const std::string_view part = rest.substr(0, size);
    out += part;
    rest.remove_prefix(part.size());
  };
  for (bool in_class = false; !rest.empty();) {
    if (rest.starts_with("\\Q")) {
      take(rest.find("\\E"));
    } else if (rest.front() == '\\') {
      take(2);
    } else if (in_class) {
      const std::size_t named_end = rest.substr(0, sizeof "[:^xdigit:]").find(":]", 2);
      in_class = rest.front() != ']';
      take(rest.starts_with("[:") && named_end != std::string_view::npos ? named_end + 2 : 1);
    } else if (rest.front() == '[') {
      in_class = true;
      take(rest.starts_with("[^") ? 2 : 1);
      if (rest.starts_with(']')) take(1);
    } else if (rest.starts_with("(?<") && !rest.starts_with("(?<=") && !rest.starts_with("(?<!")) {
      take(2);
      out += 'P';
    } else {
      take(1);
    }
  }
  return out;
}

}  // namespace varve::inline v0::kafka::wire
