#include "http/truncation.hpp"

#include <vector>

#include <nlohmann/json.hpp>

namespace varve::inline v0::http {
namespace {

// Text stays text, because the cut is not within a character. Returns whether it has cut.
bool truncate_field(std::optional<Bytes>& field, std::size_t bytes_max) {
  if (!field || field->size() <= bytes_max) return false;
  std::size_t size = bytes_max;
  while (size > 0 && bytes_max - size < 3 && ((*field)[size] >> 6) == std::byte{2}) --size;
  field = field->first(size);
  return true;
}

}  // namespace

Json truncated_json(Record record, std::size_t bytes_max) {
  bool is_cut = truncate_field(record.key, bytes_max);
  is_cut = truncate_field(record.value, bytes_max) || is_cut;
  std::vector<Header> headers;
  std::size_t left = bytes_max;
  for (Header one : record.headers) {
    const std::size_t name_bytes = one.name.size() + 1;  // so that empty headers count too
    if (name_bytes > left) break;
    left -= name_bytes;
    is_cut = truncate_field(one.value, left) || is_cut;
    left -= one.value ? one.value->size() : 0;
    headers.push_back(one);
  }
  is_cut = is_cut || headers.size() < record.headers.size();
  record.headers = headers;
  Json json = json_form::json_of(record);
  if (is_cut) json["truncated"] = true;
  return json;
}

}  // namespace varve::inline v0::http
