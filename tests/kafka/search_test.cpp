#include "kafka/wire/search.hpp"

#include <bit>

#include "kafka/rig.hpp"

namespace varve::test {

TEST_CASE("kafka search: scanned bytes count against the consumer's quota") {
  KafkaRig rig;
  KafkaClient client(rig.server);
  const auto batch = batch_of(std::string(200'000, 'a'));
  for (int i = 0; i < 2; ++i) client.call(produce_of(batch));
  wire::AlterClientQuotasRequest::Entry quota{
      {{"user"}}, {{"consumer_byte_rate", std::bit_cast<wire::Float64Bits>(500.0)}}};
  REQUIRE(errors_of(client.call(wire::AlterClientQuotasRequest{{quota}})).empty());

  wire::VarveSearchRequest request{produce_of(batch).topics.at(0).name, {"b"}};
  const auto first = client.call(request);
  CHECK(first.scanned_records == 1);
  CHECK(first.throttle_ms > 0);
  request.cursor = first.cursor.value_or("");
  const auto held = client.call(request);
  CHECK(held.scanned_bytes == 0);
  CHECK(held.cursor == request.cursor);

  quota.changes[0].remove = true;
  client.call(wire::AlterClientQuotasRequest{{quota}});
  const auto last = client.call(request);
  CHECK(last.scanned_records == 1);
  CHECK(!last.cursor);
}

TEST_CASE("kafka search: the messages keep their encoding") {
  using namespace std::string_literals;
  const auto encoded = [](auto message, int version = 0) {
    wire::Encoder encoder(version, true);
    encoder(message);
    return joined(std::move(encoder).finish()).substr(4);
  };
  const auto i32 = [](char value) { return std::string(3, '\0') + value; };
  const auto i64 = [](char value) { return std::string(7, '\0') + value; };
  CHECK(encoded(
            wire::VarveSearchRequest{"t", {"x"}, true, false, true, false, {2}, 3, 4, 1, 5, "c"}) ==
        "\2t\2x\1\0\1\0\2"s + i32(2) + i64(3) + i64(4) + '\1' + i32(5) + "\2c\0"s);
  CHECK(encoded(wire::VarveSearchRequest{.cursor = "c", .newest_first = true}, 1)
            .ends_with("\2c\1\0"s));
  using Response = wire::VarveSearchResponse;
  const Response::Match match{2, 3, 4, {}, Response::Data{{"v"}}, {{{"h"}}}};
  CHECK(encoded(Response{1, {}, {}, {match}, {{5, 6, 7, "r"}}, 8, 9, 1, "c"}) ==
        i32(1) + "\0\0\0\2"s + i32(2) + i64(3) + i64(4) + "\377\1\2v\0\2\2h\377\0\0\2"s + i32(5) +
            i64(6) + i64(7) + "\2r\0"s + i64(8) + i64(9) + "\1\2c\0"s);
}

}  // namespace varve::test
