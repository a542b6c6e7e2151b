#include <algorithm>

#include "stream/search/search_cursor.hpp"
#include "stream/search/text_finder.hpp"
#include "stream/search_suite.hpp"

namespace varve::stream {
namespace {

TEST_CASE("search: it finds what a plain filter finds, whatever its limits", "[stream]") {
  Rig rig;
  suite::check_search_model(rig);
}

TEST_CASE("search: it can begin with the newest or oldest records of all partitions", "[stream]") {
  Rig rig;
  suite::check_search_from_newest(rig);
}

TEST_CASE("search: it finds text in escaped JSON", "[stream]") {
  Rig rig;
  suite::check_search_of_escaped_text(rig);
}

TEST_CASE("search: the finder reads each of JSON's escapes", "[stream]") {
  const auto finds = [](std::string_view wanted, std::string_view data) {
    return TextFinder(wanted, false).is_escaped_in(data);
  };
  CHECK(finds("\"\\/\b\f\n\r\t", R"(\"\\\/\b\f\n\r\t)"));
  CHECK(finds("<a€߿ࠀ", R"(\u003ca\u20Ac\u07ff\u0800)"));
  CHECK(finds(std::string(1, '\0'), R"(\u0000)"));
  CHECK(finds("a😀b", R"(a\ud83d\uDE00b)"));
  CHECK(finds(R"(\ud83dü\ude00\x\u12ü\)", R"(\ud83d\u00fc\ude00\x\u12\u00fc\)"));
  CHECK(TextFinder("Я", true).is_escaped_in(R"(\u044f)"));
  for (const char* data : {R"(\\u00fc)", R"(\u00f)", R"(\u+0fc)", R"(\U00fc)", R"(\u00dc)", "\\"})
    CHECK(!finds("ü", data));
}

TEST_CASE("search: a backward cursor keeps its format, and any change is detected", "[stream]") {
  const SearchQuery query{.topic = "t", .text = "x", .newest_first = true};
  const MergedCursor cursor{{9}, 5, {{1, 2, 3, 4}}};
  const std::string golden =
      "0109000000000000000000000000000000000000000000000500000001"
      "00000001000000000000000200000000000000030000000000000004b35a8e02";
  CHECK(encode_merged_cursor(cursor, query) == golden);
  CHECK(decode_merged_cursor(golden, query) == cursor);
  for (std::size_t at = 0; at < golden.size(); ++at) {
    std::string changed = golden;
    ++changed[at];
    CHECK(!decode_merged_cursor(changed, query));
    CHECK(!decode_merged_cursor(golden.substr(0, at), query));
  }
  CHECK(!decode_merged_cursor(encode_merged_cursor({{9}, 5, {{1, 3, 2}}}, query), query));
  const MergedCursor widest{{9}, 5, {search_merged_partitions_max, cursor.positions[0]}};
  CHECK(encode_merged_cursor(widest, query).size() <= INT16_MAX);
}

TEST_CASE("search: aborted records are hidden, and an open transaction is reported", "[stream]") {
  Rig rig;
  suite::check_search_transactions(rig);
}

TEST_CASE("search: deleted records and a re-created topic are reported", "[stream]") {
  Rig rig;
  suite::check_search_of_changing_topic(rig);
}

TEST_CASE("search: one client gets half of the requests in progress", "[stream]") {
  Rig rig;
  rig.create();
  std::promise<void> blocked;
  std::promise<void> released;
  Strings refused;
  Searcher searcher(rig.service(), 4, "searches_max");
  searcher.search("a", {{"t"}}, [&](const SearchReply&) {
    blocked.set_value();
    released.get_future().wait();
  });
  blocked.get_future().wait();
  for (const char* client : {"a", "a", "a", "b", "c", "d"}) {
    searcher.search(client, {{"t"}}, [&refused, client](const SearchReply& reply) {
      if (reply.status.code == Errc::policy_violation) refused.emplace_back(client);
    });
  }
  released.set_value();
  CHECK(refused == Strings{"a", "d"});
}

TEST_CASE("search: a cursor keeps its format, and any change is detected", "[stream]") {
  const SearchQuery query{"t", "x"};
  const SearchCursor cursor{{9}, 1, 2, 3, 4};
  const std::string golden =
      "010900000000000000000000000000000000000001"
      "000000000000000200000000000000030000000000000004c1ace13d";
  CHECK(encode_search_cursor(cursor, query) == golden);
  CHECK(decode_search_cursor(golden, query) == cursor);
  for (std::size_t at = 0; at < golden.size(); ++at) {
    std::string changed = golden;
    ++changed[at];
    CHECK(!decode_search_cursor(changed, query));
    CHECK(!decode_search_cursor(golden.substr(0, at), query));
  }
  CHECK(!decode_search_cursor(encode_search_cursor({{9}, 1, 2, 5, 4}, query), query));
}

TEST_CASE("search: the finder agrees with a plain search", "[stream]") {
  // In upper and lower case. '@' and '`' differ in the same bit as the cases of a letter.
  const std::pair<const char*, const char*> letters[] = {
      {"A", "a"}, {"Я", "я"}, {"П", "п"}, {"Ä", "ä"}, {"@", "@"}, {"`", "`"}, {"\xD0", "\xD0"}};
  std::mt19937 random(3);
  for (std::size_t round = 0; round < 3000; ++round) {
    const auto make = [&](std::size_t size) {
      std::pair<std::string, std::string> made;
      while (size-- > 0) {
        const auto& [upper, lower] = letters[random() % (1 + round % 7)];
        made.first += random() % 4 == 0 ? upper : lower;
        made.second += lower;
      }
      return made;
    };
    auto wanted = make(1 + random() % 4);
    if (wanted.first.back() == '\xD0') wanted.first += '@', wanted.second += '@';
    const auto data = make(random() % 70);
    CAPTURE(round);
    for (const bool ignore_case : {false, true}) {
      TextFinder finder(wanted.first, ignore_case);
      finder.tune(make(10).first);
      const auto at = ignore_case ? data.second.find(wanted.second) : data.first.find(wanted.first);
      REQUIRE(finder.is_in(data.first) == (at != std::string::npos));
      REQUIRE(finder.skip(data.first) <= at);
    }
  }
  TextFinder repetitive(std::string(1000, 'a') + 'b', true);
  CHECK(!repetitive.is_in(std::string(5000, 'A')));
  CHECK(repetitive.is_in(std::string(5000, 'A') + 'B'));
}

}  // namespace
}  // namespace varve::stream
