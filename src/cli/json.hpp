// varve's types as JSON, for --json.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "record_json.hpp"
#include "varve/cipher.hpp"
#include "varve/inspect.hpp"
#include "varve/observer.hpp"
#include "varve/record.hpp"
#include "varve/snapshot.hpp"
#include "varve/types.hpp"

namespace varve::cli {

Json json_of(OffsetRange offsets);
Json json_of(CipherKeyName key);
Json json_of(const SegmentInfo& segment);
Json json_of(const Damage& damage);
Json json_of(const RecoveryReport& report);
Json json_of(const std::optional<CheckpointInfo>& checkpoint);  // null if there is none
Json json_of(const VerifyReport& report);
Json json_of(const FrameInfo& frame);
Json json_of(const SnapshotReport& report);
Json json_of(const CompactionReport& report);

template <class T>
Json json_of(const std::vector<T>& items) {
  Json json = Json::array();
  for (const T& item : items) json.push_back(json_of(item));
  return json;
}

// A time for people: RFC 3339, or "@" and milliseconds since 1970.
std::string to_text(Timestamp time);

// The id and the check value.
std::string to_text(CipherKeyName key);

// One line: offset, size and time.
std::string to_text(const CheckpointInfo& checkpoint);

// One line: file, bytes, offsets, what is wrong.
std::string to_text(const Damage& damage);

// The state of a frame in one word.
std::string_view to_text(FrameInfo::State state);

}  // namespace varve::cli
