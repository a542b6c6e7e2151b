// The JSON form of a record, under the command's names.
#pragma once

#include "json/json_writer.hpp"
#include "json/record_json.hpp"

namespace varve::cli {

using json_form::format_rfc3339;
using json_form::Json;
using json_form::json_of;
using json_form::JsonParser;
using json_form::JsonRecord;
using json_form::parse_record_json;
using json_form::parse_rfc3339;
using json_form::RecordJsonLimits;

}  // namespace varve::cli
