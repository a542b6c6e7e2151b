// Single records to JSON and back.
#pragma once

#include <string>
#include <string_view>

#include "cli/record_json.hpp"

namespace varve::test {

inline Result<cli::JsonRecord> record_from_json(std::string_view json,
                                                const cli::RecordJsonLimits& limits = {}) {
  cli::JsonParser parser;
  return cli::parse_record_json(parser, json, limits);
}

inline std::string record_to_json(const Record& record) {
  std::string json = "{";
  json_form::write_fields(json, record);
  return json + '}';
}

}  // namespace varve::test
