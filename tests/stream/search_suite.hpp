// Searches, for a single node and a cluster.
#pragma once

#include "stream/search/searcher.hpp"
#include "stream/transactional_client.hpp"
#include "varve/compress/codecs.hpp"

namespace varve::stream::suite {

// Each request has a new Searcher, since none may depend on an earlier one.
inline SearchReply search_once(ServiceCalls& rig, const SearchRequest& request) {
  Searcher searcher(rig.service(), 1, "searches_max");
  return wait_for<SearchReply>([&](const auto& done) { searcher.search("", request, done); });
}

struct Searched {
  Strings values{};
  std::vector<std::pair<std::int32_t, std::int64_t>> places{};  // partitions and offsets
  std::vector<SearchGap> gaps{};
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;
  int requests = 0;
};

inline Searched search_to_end(ServiceCalls& rig, SearchRequest request) {
  Searched all;
  double progress = 0;
  do {
    const SearchReply reply = search_once(rig, request);
    reply.status.result().value();
    REQUIRE(std::ssize(reply.matches) <= request.matches_max);
    REQUIRE(reply.progress >= progress);
    progress = reply.progress;
    for (const auto& match : reply.matches) {
      all.values.push_back(match.value.value_or("null"));
      all.places.emplace_back(match.partition, match.offset);
    }
    all.bytes += reply.scanned_bytes;
    all.gaps.insert(all.gaps.end(), reply.gaps.begin(), reply.gaps.end());
    all.records += reply.scanned_records;
    ++all.requests;
    request.cursor = reply.cursor.value_or("");
  } while (!request.cursor.empty());
  CHECK(progress == 1);
  return all;
}

struct ModelRecord {
  std::int32_t partition;
  std::int64_t time;
  std::string key, value, name, header;
};

// Random records in all codecs, with timestamps out of order, against a plain filter.
inline void check_search_model(ServiceCalls& rig) {
  std::mt19937 random(5);
  const auto below = [&](std::uint32_t end) { return static_cast<std::int32_t>(random() % end); };
  const auto word = [&](std::int32_t size) {
    std::string made;
    while (size-- > 0) made += "abc\x02"[below(4)];  // the last is also a length in a batch
    return made;
  };
  rig.create("m", 4, {{"retention.ms", "-1"}});
  auto codecs = compress::all_codecs();
  codecs.emplace_back();
  std::vector<ModelRecord> stored;
  for (const std::int32_t partition : {0, 1, 3}) {
    for (const auto& codec : codecs) {
      BatchBuilder batch;
      for (const std::int32_t time = below(100); batch.count() < 8;) {
        stored.push_back({partition, time + below(20), word(below(6)), word(below(40)), word(4),
                          word(below(6))});
        const ModelRecord& one = stored.back();
        const Header headers[] = {{"", std::nullopt}, {one.name, bytes(one.header)}};
        batch.add({bytes(one.key), bytes(one.value), headers}, Timestamp(Millis(one.time)));
      }
      REQUIRE(rig.produce(batch.finish({{codec}}).value(), {"m", partition}).status.ok());
    }
  }
  for (int round = 0; round < 24; ++round) {
    CAPTURE(round);
    const std::int32_t parts = 1 + below(7);
    SearchQuery query{"m", word(below(5)), (parts & 1) != 0, (parts & 2) != 0, (parts & 4) != 0};
    if (round % 3 == 1) query.partitions = {3, 1, 3};
    if (round % 2 == 1) query.from_ms = below(60), query.until_ms = query.from_ms + below(60);
    const auto has = [&](const std::string& in) {
      return in.find(query.text) != std::string::npos;
    };
    Strings expected;
    for (const ModelRecord& one : stored) {
      if ((query.partitions.empty() || one.partition != 0) && one.time >= query.from_ms &&
          one.time < query.until_ms &&
          ((query.in_key && has(one.key)) || (query.in_value && has(one.value)) ||
           (query.in_headers && (has(one.name) || has(one.header)))))
        expected.push_back(one.value);
    }
    const Searched found = search_to_end(
        rig, {.query = query, .matches_max = 1 + below(20), .time_max = below(2) * patience});
    CHECK(found.values == expected);
    CHECK(found.gaps.empty());
    if (round % 6 == 0) CHECK(found.records == stored.size());

    query.oldest_first = true;
    Searched merged = search_to_end(
        rig, {.query = query, .matches_max = 1 + round, .time_max = round / 2 % 2 * patience});
    std::ranges::stable_sort(merged.places, {}, [](const auto& place) { return place.first; });
    CHECK(merged.places == found.places);
    CHECK(merged.gaps.empty());
    if (round % 6 == 0) CHECK(merged.records == stored.size());

    query.oldest_first = false;
    query.newest_first = true;
    Searched back = search_to_end(
        rig, {.query = query, .matches_max = 1 + below(20), .time_max = below(2) * patience});
    std::ranges::reverse(back.places);
    std::ranges::stable_sort(back.places, {}, [](const auto& place) { return place.first; });
    CHECK(back.places == found.places);
    CHECK(back.gaps.empty());
    if (round % 6 == 0) CHECK(back.records == stored.size());
  }
  CHECK(search_to_end(rig, {.query = {"m", "z"}, .scan_bytes_max = 1}).requests >= 15);
  CHECK(search_once(rig, {.query = {"m"}, .match_bytes_max = 1}).matches.size() == 1);
}

// Batches and records of very different sizes, so that windows are too short and too long.
inline void check_search_from_newest(ServiceCalls& rig) {
  std::mt19937 random(7);
  rig.create("n", 3, {{"retention.ms", "-1"}, {"segment.bytes", "1048576"}});
  Strings values;  // the timestamp is the index
  std::size_t stored_bytes = 0;
  for (int batches = 0; batches < 90; ++batches) {
    const std::string padding(batches % 30 < 10 ? 20'000 : 0, '.');
    BatchBuilder batch;
    for (auto left = 1 + random() % 20; left > 0; --left) {
      const Timestamp time{Millis(std::ssize(values))};
      values.push_back(std::to_string(values.size()));
      batch.add({bytes(padding), bytes(values.back())}, time);
    }
    stored_bytes += batch.size_bytes();
    const auto partition = static_cast<std::int32_t>(random() % 3);
    REQUIRE(rig.produce(batch.finish().value(), {"n", partition}).status.ok());
  }
  SearchQuery query{.topic = "n", .newest_first = true};
  const SearchReply newest =
      search_once(rig, {.query = query, .matches_max = 1, .time_max = patience});
  CHECK(newest.matches.at(0).value == values.back());
  CHECK(newest.scanned_bytes < stored_bytes / 10);
  CHECK(search_once(rig, {{"n"}, newest.cursor.value_or("")}).status.code == Errc::invalid_request);

  const Searched all = search_to_end(rig, {query, "", 100});
  CHECK(all.values == Strings(values.rbegin(), values.rend()));
  CHECK(all.records == values.size());
  query.text = "absent";
  CHECK(search_to_end(rig, {.query = query, .time_max = patience}).bytes < 3 * stored_bytes);
  query.text = "7";
  query.from_ms = 100;
  query.until_ms = 700;
  Strings expected;
  for (std::size_t time = 700; time-- > 100;)
    if (values.at(time).find('7') != std::string::npos) expected.push_back(values[time]);
  CHECK(search_to_end(rig, {query}).values == expected);
  CHECK(search_to_end(rig, {.query = query, .scan_bytes_max = 1}).values == expected);

  query.oldest_first = true;
  CHECK(search_once(rig, {query}).status.code == Errc::invalid_request);
  query.newest_first = false;
  std::ranges::reverse(expected);
  CHECK(search_to_end(rig, {query}).values == expected);
  CHECK(search_to_end(rig, {.query = query, .scan_bytes_max = 1}).values == expected);
  query = {.topic = "n", .oldest_first = true};
  CHECK(search_once(rig, {query, newest.cursor.value_or("")}).status.code == Errc::invalid_request);
  const Searched oldest = search_to_end(rig, {query, "", 7});
  CHECK(oldest.values == values);
  CHECK(oldest.records == values.size());
}

inline void check_search_of_escaped_text(ServiceCalls& rig) {
  rig.create("e", 1, {{"retention.ms", "-1"}});
  const Strings values{R"("M\u00fcller")",  "plain",           R"("M\u00FCLLER")", "Müller",
                       R"("M\\u00fcller")", R"("M\u00f6ller")"};
  BatchBuilder batch;
  for (const std::string& value : values) batch.add({.value = bytes(value)}, Timestamp());
  const Header header{"name", bytes(values[0])};
  batch.add({bytes(values[0]), bytes("key")}, Timestamp());
  batch.add({std::nullopt, bytes("header"), {&header, 1}}, Timestamp());
  REQUIRE(rig.produce(batch.finish().value(), {"e", 0}).status.ok());
  CHECK(search_to_end(rig, {{"e", "Müller"}}).values ==
        Strings{values[0], "Müller", "key", "header"});
  CHECK(search_to_end(rig, {{"e", "MÜller", false, true, false, true}}).values ==
        Strings{values[0], values[2], "Müller"});
  CHECK(search_to_end(rig, {{"e", R"(\u00f6)"}}).values == Strings{values[5]});
  CHECK(search_to_end(rig, {{.topic = "e", .text = "ü", .unescape = false}}).values ==
        Strings{"Müller"});
}

inline void check_search_transactions(ServiceCalls& rig) {
  rig.create("t", 1, {{"retention.ms", "-1"}});
  TransactionalClient client(rig, "id");
  client.write("aborted");
  REQUIRE(rig.produce(batch_of({"plain"})).status.ok());
  client.write("aborted too");
  REQUIRE(client.end(false) == Errc::none);
  client.write("committed");
  REQUIRE(client.end(true) == Errc::none);
  client.write("open");
  REQUIRE(rig.produce(batch_of({"behind"})).status.ok());
  for (const std::int32_t matches_max : {1, 100}) {
    const Searched found = search_to_end(rig, {{"t"}, "", matches_max});
    CHECK(found.values == Strings{"plain", "committed"});
    CHECK(found.gaps == std::vector<SearchGap>{{0, 6, 8, SearchGap::open_transaction}});
    const Searched back =
        search_to_end(rig, {{.topic = "t", .newest_first = true}, "", matches_max});
    CHECK(back.values == Strings{"committed", "plain"});
    CHECK(back.gaps == found.gaps);
    const Searched merged =
        search_to_end(rig, {{.topic = "t", .oldest_first = true}, "", matches_max});
    CHECK(merged.values == found.values);
    CHECK(merged.gaps == found.gaps);
  }
  CHECK(search_to_end(rig, {{.topic = "t", .isolation = Isolation::read_uncommitted}}).values ==
        Strings{"aborted", "plain", "aborted too", "committed", "open", "behind"});
}

inline void check_search_of_changing_topic(ServiceCalls& rig) {
  rig.create("c", 1, {{"retention.ms", "-1"}});
  REQUIRE(rig.produce(batch_of({"a", "b", "c", "d"}), {"c", 0}).status.ok());
  SearchRequest request{{"c"}, "", 1};
  request.cursor = search_once(rig, request).cursor.value_or("");
  request.matches_max = 100;
  SearchRequest backward{{.topic = "c", .newest_first = true}, "", 1};
  backward.cursor = search_once(rig, backward).cursor.value_or("");
  SearchRequest merged{{.topic = "c", .oldest_first = true}, "", 1};
  merged.cursor = search_once(rig, merged).cursor.value_or("");
  REQUIRE(rig.produce(batch_of({"later"}), {"c", 0}).status.ok());
  REQUIRE(rig.ask(DeleteRecords{{"c", 0}, 3}).status.ok());
  const Searched rest = search_to_end(rig, request);
  CHECK(rest.values == Strings{"d"});
  CHECK(rest.gaps == std::vector<SearchGap>{{0, 1, 3, SearchGap::deleted}});
  const Searched newer = search_to_end(rig, merged);
  CHECK(newer.values == rest.values);
  CHECK(newer.gaps == rest.gaps);
  const Searched older = search_to_end(rig, backward);
  CHECK(older.values.empty());
  CHECK(older.gaps == std::vector<SearchGap>{{0, 0, 3, SearchGap::deleted}});
  CHECK(search_once(rig, {{"c", "other"}, request.cursor}).status.code == Errc::invalid_request);

  REQUIRE(rig.call<Status>(&Catalog::delete_topic, "c").ok());
  rig.create("c");
  REQUIRE(rig.produce(batch_of({"a", "b", "c", "d"}), {"c", 0}).status.ok());
  CHECK(search_once(rig, request).status.code == Errc::unknown_topic_or_partition);
  CHECK(search_once(rig, backward).status.code == Errc::unknown_topic_or_partition);
  CHECK(search_once(rig, merged).status.code == Errc::unknown_topic_or_partition);
}

}  // namespace varve::stream::suite
