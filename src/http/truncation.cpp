#include "http/truncation.hpp"

#include <vector>

#include "json/json_writer.hpp"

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

void write_truncated(std::string& out, const RecordPlace& place, Record record,
                     std::size_t bytes_max) {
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
  json_form::write_integer(out, R"({"partition":)", place.partition);
  json_form::write_integer(out, R"(,"offset":)", place.offset);
  json_form::write_integer(out, R"(,"epoch":)", place.epoch);
  out += ',';
  json_form::write_fields(out, record);
  out += is_cut ? R"(,"truncated":true})" : "}";
}

}  // namespace varve::inline v0::http
