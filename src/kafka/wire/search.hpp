// varve's own API for stream::SearchRequest. ApiVersions does not list it.
#pragma once

#include "kafka/wire/common.hpp"

namespace varve::inline v0::kafka::wire {

struct SearchData {
  Blob content{};
  template <class A>
  void io(A& a) {
    a(content);
  }
};

struct VarveSearchResponse {
  using Data = SearchData;
  struct MatchHeader {
    Blob name{};
    std::optional<Data> value{};
    template <class A>
    void io(A& a) {
      a(name), a(value);
    }
  };
  struct Match {
    Int32 partition = 0;
    Int64 offset = 0;
    Int64 timestamp = 0;
    std::optional<Data> key{};
    std::optional<Data> value{};
    Array<MatchHeader> headers{};
    template <class A>
    void io(A& a) {
      a(partition), a(offset), a(timestamp), a(key), a(value), a(headers);
    }
  };
  struct Gap {
    Int32 partition = 0;
    Int64 begin = 0;
    Int64 end = 0;
    String reason{};
    template <class A>
    void io(A& a) {
      a(partition), a(begin), a(end), a(reason);
    }
  };

  Int32 throttle_ms = 0;
  Code error = Code::none;
  NullableString message{};
  Array<Match> matches{};
  Array<Gap> gaps{};
  Int64 scanned_records = 0;
  Int64 scanned_bytes = 0;
  Int8 percent = -1;        // -1: nothing was scanned because of a quota
  NullableString cursor{};  // null: the search is complete
  template <class A>
  void io(A& a) {
    a(throttle_ms), a(error), a(message), a(matches), a(gaps);
    a(scanned_records), a(scanned_bytes), a(percent), a(cursor);
  }
};

struct VarveSearchRequest {
  static constexpr Api api{22001, "VarveSearch", 0, 1, 0};
  using Response = VarveSearchResponse;
  String topic{};
  Blob text{};
  bool in_key = true;
  bool in_value = true;
  bool in_headers = true;
  bool ignore_case = false;
  Array<Int32> partitions{};
  Int64 from_ms = INT64_MIN;
  Int64 until_ms = INT64_MAX;
  Int8 isolation = 1;
  Int32 matches_max = 10'000;
  String cursor{};
  bool newest_first = false;
  template <class A>
  void io(A& a) {
    a(topic), a(text), a(in_key), a(in_value), a(in_headers), a(ignore_case), a(partitions);
    a(from_ms), a(until_ms), a(isolation), a(matches_max), a(cursor), a(newest_first, 1);
  }
};

}  // namespace varve::inline v0::kafka::wire
