#include "http/assets.hpp"

#include <cstddef>

namespace varve::inline v0::http {
namespace {

struct EmbeddedFile {
  std::string_view path;
  const unsigned char* data;
  std::size_t size;
};

#include "assets.inc"

std::string_view content_type_of(std::string_view path) {
  if (path.ends_with(".html")) return "text/html; charset=utf-8";
  if (path.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (path.ends_with(".css")) return "text/css; charset=utf-8";
  if (path.ends_with(".svg")) return "image/svg+xml";
  return "application/json";
}

}  // namespace

std::optional<Asset> find_asset(std::string_view path) {
  for (const EmbeddedFile& file : embedded_files)
    if (file.path == path)
      return Asset{content_type_of(path), {reinterpret_cast<const char*>(file.data), file.size}};
  return std::nullopt;
}

}  // namespace varve::inline v0::http
