#include "kafka/trace.hpp"

#include <algorithm>
#include <cstdint>

#include "stream/format/batch.hpp"

namespace varve::inline v0::kafka {
namespace {

std::string_view find_traceparent(Bytes batches) noexcept {
  using stream::BatchHeader;
  constexpr std::size_t attributes_position = 22;  // of the low byte
  constexpr std::uint32_t headers_max = 64;
  if (batches.size() <= BatchHeader::bytes ||
      (std::to_integer<int>(batches[attributes_position]) & BatchHeader::codec_mask) != 0)
    return {};
  Bytes records = batches.subspan(BatchHeader::bytes);
  stream::RawRecord record;
  if (!stream::take_record(records, record)) return {};
  for (std::uint32_t i = 0; i < std::min(record.header_count, headers_max); ++i) {
    Header header;
    if (!stream::take_header(record.headers, header)) break;
    if (header.name == "traceparent" && header.value) return text(*header.value);
  }
  return {};
}

}  // namespace

void Trace::note(std::string_view topic_name, Bytes batches) {
  constexpr std::size_t kept_bytes_max = 255;
  if (!traceparent.empty()) return;
  traceparent = find_traceparent(batches).substr(0, kept_bytes_max);
  if (topic.empty() || !traceparent.empty()) topic = topic_name.substr(0, kept_bytes_max);
}

}  // namespace varve::inline v0::kafka
