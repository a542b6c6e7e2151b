// The files that are compiled into the library.
#pragma once

#include <optional>
#include <string_view>

namespace varve::inline v0::http {

struct Asset {
  std::string_view content_type{};
  std::string_view content{};
};

// `path` is relative to src/http, such as "console/index.html".
std::optional<Asset> find_asset(std::string_view path);

}  // namespace varve::inline v0::http
