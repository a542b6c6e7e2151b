// RecordCopy: a record that the application frees.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "varve/batch.hpp"
#include "varve/c.h"

namespace varve::inline v0::c {

// A view that owns its bytes.
class RecordCopy : public varve_record_view {
 public:
  explicit RecordCopy(OwnedRecord record) : varve_record_view{}, record_(std::move(record)) {
    for (const OwnedHeader& header : record_.headers)
      headers_.push_back({{header.name.data(), header.name.size()}, view_of(header.value)});
    offset = record_.offset.value;
    key = view_of(record_.key);
    value = view_of(record_.value);
    headers = headers_.data();
    header_count = headers_.size();
    timestamp_ms = record_.timestamp.time_since_epoch().count();
    append_time_ms = record_.append_time.time_since_epoch().count();
    epoch = record_.epoch.value;
  }
  RecordCopy(const RecordCopy&) = delete;
  RecordCopy& operator=(const RecordCopy&) = delete;

 private:
  static varve_bytes view_of(const std::optional<std::string>& text) {
    return text ? varve_bytes{text->data(), text->size()} : varve_bytes{};
  }

  const OwnedRecord record_;
  std::vector<varve_header> headers_;
};

}  // namespace varve::inline v0::c
