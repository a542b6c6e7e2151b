// Conversions between the types of c.h and those of the C++ API. None copies bytes.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "varve/c.h"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::c {

inline bool is_valid(varve_bytes from) { return from.data != nullptr || from.size == 0; }

inline std::optional<Bytes> to_bytes(varve_bytes from) {
  if (from.data == nullptr) return std::nullopt;
  return Bytes(static_cast<const std::byte*>(from.data), from.size);
}

inline std::string_view to_name(varve_bytes from) {
  return {static_cast<const char*>(from.data), from.size};
}

// What a reader returns points into a frame, so the data of an empty value is not null.
inline varve_bytes from_bytes(const std::optional<Bytes>& from) {
  return from ? varve_bytes{from->data(), from->size()} : varve_bytes{};
}

inline varve_range from_range(OffsetRange from) { return {from.begin.value, from.end.value}; }

// The application gets arrays of pointers, so that later releases can extend the elements.
template <class Item>
std::vector<const Item*> pointers_to(const std::vector<Item>& items) {
  std::vector<const Item*> pointers;
  pointers.reserve(items.size());
  for (const Item& item : items) pointers.push_back(&item);
  return pointers;
}

// Everything but the headers.
[[gnu::always_inline]] inline void show(const RecordView& from, varve_record_view& view) {
  view.offset = from.offset.value;
  view.key = from_bytes(from.key);
  view.value = from_bytes(from.value);
  view.header_count = 0;
  view.timestamp_ms = from.timestamp.time_since_epoch().count();
  view.append_time_ms = from.append_time.time_since_epoch().count();
  view.epoch = from.epoch.value;
}

inline void show_headers(const RecordView& from, std::vector<varve_header>& headers,
                         varve_record_view& view) {
  headers.clear();
  for (const Header& header : from.headers)
    headers.push_back({{header.name.data(), header.name.size()}, from_bytes(header.value)});
  view.headers = headers.data();
  view.header_count = headers.size();
}

inline Result<Visible> visible_of(uint32_t flags) {
  if (flags == 0 || flags == VARVE_READ_ACKNOWLEDGED) return Visible::acknowledged;
  if (flags == VARVE_READ_DURABLE) return Visible::durable;
  return Error(Errc::invalid_argument,
               "flags must be 0, VARVE_READ_DURABLE or VARVE_READ_ACKNOWLEDGED");
}

inline std::optional<std::chrono::milliseconds> expiry_of(int64_t expire_after_ms) {
  if (expire_after_ms == VARVE_PIN_KEEP_EXPIRY) return std::nullopt;
  return std::chrono::milliseconds(expire_after_ms);
}

}  // namespace varve::inline v0::c
