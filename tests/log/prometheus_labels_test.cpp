#include <string>
#include <utility>
#include <vector>

#include "support/catch.hpp"
#include "varve/prometheus.hpp"

namespace varve::test {
namespace {

TEST_CASE("metrics: labels are valid UTF-8 whatever the name", "[metrics]") {
  const std::string valid = "\xc3\xa9 \xe2\x82\xac \xed\x9f\xbf \xf0\x9f\x98\x80 \xf4\x8f\xbf\xbf";
  const std::vector<std::pair<std::string, std::string>> cases{
      {valid, valid},
      {"caf\xe9", R"(caf\\xe9)"},                      // Latin-1
      {"\x80\xff", R"(\\x80\\xff)"},                   // no lead byte
      {"\xe2\x82\"", R"(\\xe2\\x82\")"},               // truncated before a quote
      {"\xc0\xaf", R"(\\xc0\\xaf)"},                   // overlong
      {"\xe0\x9f\xbf", R"(\\xe0\\x9f\\xbf)"},          // overlong
      {"\xed\xa0\x80", R"(\\xed\\xa0\\x80)"},          // a surrogate
      {"\xf4\x90\x80\x80", R"(\\xf4\\x90\\x80\\x80)"}  // above U+10FFFF
  };
  for (const auto& [name, label] : cases) {
    CAPTURE(label);
    const std::vector<LogMetrics> logs{{name, {}}};
    CHECK(prometheus_text(logs).find("{log=\"" + label + "\"} ") != std::string::npos);
    std::vector<LogReplication> replicas{{"a", {}}};
    replicas[0].replication.members = {{"1", name, true, true, 0}};
    CHECK(prometheus_text(replicas).find(",member=\"" + label + "\"} ") != std::string::npos);
  }
}

}  // namespace
}  // namespace varve::test
