#include "common/base64.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "support/catch.hpp"

namespace varve::test {

TEST_CASE("base64: every decoder reads what the encoder writes", "[common]") {
  const std::pair<std::string_view, std::string_view> cases[] = {
      {"", ""},        {"v", "dg=="},         {"va", "dmE="},
      {"var", "dmFy"}, {"varve", "dmFydmU="}, {{"\xFB\xFF\xBF\0", 4}, "+/+/AA=="}};
  for (const auto& [raw, encoded] : cases) {
    CHECK(common::to_base64(raw) == encoded);
    CHECK(common::from_lenient_base64(encoded) == raw);
    CHECK(common::from_padded_base64(encoded) == raw);
    CHECK(common::from_canonical_base64(encoded) == raw);
  }
}

TEST_CASE("base64: each decoder accepts only its own deviations", "[common]") {
  struct Case {
    const char* encoded;
    std::optional<std::string> lenient{};
    std::optional<std::string> padded{};
  };
  const Case cases[] = {{"dh==", "v", "v"},
                        {"dg", "v"},
                        {"dg=", "v"},
                        {"dmFy====", "var"},
                        {"====", ""},
                        {"-_-_", "\xFB\xFF\xBF"},
                        {"dm\r\nFy\r\n", "var"},
                        {"d"},
                        {"d==="},
                        {"dg==dg=="},
                        {"dm y"},
                        {"dmF\xFF"}};
  for (const Case& one : cases) {
    CAPTURE(one.encoded);
    CHECK(common::from_lenient_base64(one.encoded) == one.lenient);
    CHECK(common::from_padded_base64(one.encoded) == one.padded);
    CHECK(!common::from_canonical_base64(one.encoded));
  }
}

}  // namespace varve::test
