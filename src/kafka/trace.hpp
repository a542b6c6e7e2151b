// What a Produce or Fetch request tells the server's observer for its span.
#pragma once

#include <string>
#include <string_view>

#include "varve/types.hpp"

namespace varve::inline v0::kafka {

struct Trace {
  // Looks at the first record of `batches`, which need not be valid. Keeps the first record that
  // has a traceparent header, or else the first topic. Compressed batches are not opened, since this
  // runs on the socket thread.
  void note(std::string_view topic_name, Bytes batches);

  std::string topic{};
  std::string traceparent{};
};

}  // namespace varve::inline v0::kafka
