#include <memory>
#include <string>
#include <string_view>

#include "kafka/samples.hpp"
#include "support/catch.hpp"

namespace varve::test {
namespace {

using namespace std::string_view_literals;

template <class Request>
bool decode_frame(std::string_view frame, Request& request) {
  Bytes rest = bytes(frame);
  const auto header = wire::decode_header(rest);
  return header && wire::decode_request(rest, header->version, request);
}

template <class Request>
void check_all_versions() {
  for (int version = Request::api.version_min; version <= Request::api.version_max; ++version) {
    CAPTURE(Request::api.name, version);
    const std::string frame = request_frame(filled<Request>(), version);
    const std::string_view body = std::string_view(frame).substr(4);
    Request request;
    REQUIRE(decode_frame(body, request));
    CHECK(request_frame(request, version) == frame);
    std::size_t accepted_prefixes = 0;
    for (std::size_t size = 0; size < body.size(); ++size)
      accepted_prefixes += decode_frame(body.substr(0, size), request) ? 1U : 0U;
    CHECK(accepted_prefixes == 0);
  }
}

}  // namespace

TEST_CASE("kafka codec: every request survives a round trip, and no truncated one is accepted") {
  int previous_key = -1;
  wire::Requests::for_each([&]<class Request>(std::type_identity<Request>) {
    CHECK(std::exchange(previous_key, Request::api.key) < Request::api.key);
    check_all_versions<Request>();
  });
}

TEST_CASE("kafka codec: a classic request has fixed-width lengths") {
  const wire::HeartbeatRequest request{"grp", -2, "m", std::nullopt};
  CHECK(request_frame(request, 3) ==
        "\0\0\0\x1c\0\x0c\0\3\0\0\0\7\0\4test\0\3grp\xff\xff\xff\xfe\0\1m\xff\xff"sv);
  CHECK(request_frame(request, 0).size() == 4 + 0x1c - 2);
}

TEST_CASE("kafka codec: a flexible request has compact lengths and tagged fields") {
  const wire::HeartbeatRequest request{"grp", 5, "m", std::nullopt};
  CHECK(request_frame(request, 4) ==
        "\0\0\0\x1b\0\x0c\0\4\0\0\0\7\0\4test\0\4grp\0\0\0\5\2m\0\0"sv);

  // Unknown tags in the header and the body, and bytes after the body.
  wire::HeartbeatRequest decoded;
  REQUIRE(decode_frame("\0\x0c\0\4\0\0\0\7\xff\xff\1\x09\2zz\4grp\0\0\0\5\2m\2i\1\3\1zspare"sv,
                       decoded));
  CHECK(decoded.group == "grp");
  CHECK(decoded.generation == 5);
  CHECK(decoded.instance == "i");
}

TEST_CASE("kafka codec: the header of an ApiVersions response never has tagged fields") {
  CHECK(joined(wire::begin_response(wire::ApiVersionsRequest::api, 3, 9).finish()) ==
        "\0\0\0\4\0\0\0\x09"sv);
  CHECK(joined(wire::begin_response(wire::MetadataRequest::api, 9, 9).finish()) ==
        "\0\0\0\5\0\0\0\x09\0"sv);
}

TEST_CASE("kafka codec: impossible lengths are refused") {
  const auto accepts = [](std::string_view body, int version) {
    wire::DeleteGroupsRequest request;
    return wire::decode_request(bytes(body), version, request);
  };
  CHECK(accepts("\0\0\0\1\0\1g"sv, 0));
  CHECK_FALSE(accepts("\x7f\xff\xff\xff\0\1g"sv, 0));
  CHECK_FALSE(accepts("\xff\xff\xff\xfe"sv, 0));
  CHECK_FALSE(accepts("\0\0\0\1\x80\0"sv, 0));
  CHECK(accepts("\0\2\2g\0"sv, 2));
  CHECK_FALSE(accepts("\0\xff\xff\xff\xff\x7f\0"sv, 2));
  CHECK_FALSE(accepts("\0\x80\x80\x80\x80\x80\0\0"sv, 2));
  CHECK_FALSE(accepts(std::string("\0\2\x81\x80\x04"sv) + std::string(65'536, 'g') + '\0', 2));
}

TEST_CASE("kafka codec: the elements of a request are limited") {
  const std::size_t extra = GENERATE(0U, 1U);
  wire::DescribeProducersRequest request{{{"x", {}}}};
  request.topics[0].partitions.resize(wire::Decoder::elements_max - 1 + extra);
  CHECK(decode_frame(request_frame(request, 0).substr(4), request) == (extra == 0));
}

TEST_CASE("kafka codec: large records are referred to and small ones copied") {
  const auto large = std::make_shared<std::string>(100'000, 'L');
  const auto small = std::make_shared<std::string>("small");
  wire::FetchResponse response;
  response.topics.push_back(
      {.partitions = {{.records = {bytes(*large), large}}, {.records = {bytes(*small), small}}}});
  wire::Encoder encoder(12, true);
  encoder(response);
  CHECK_FALSE(encoder.wrote_error());
  const wire::Frame frame = std::move(encoder).finish();
  REQUIRE(frame.pieces().size() == 3);
  CHECK(frame.pieces()[1].data() == bytes(*large).data());

  const std::string all = joined(frame);
  wire::Decoder decoder(bytes(all), 12, true);
  std::int32_t size = 0;
  wire::FetchResponse decoded;
  decoder(size), decoder(decoded);
  REQUIRE(decoder.ok());
  CHECK(static_cast<std::size_t>(size) == all.size() - 4);
  CHECK(text(decoded.topics.at(0).partitions.at(0).records.data) == *large);
  CHECK(text(decoded.topics.at(0).partitions.at(1).records.data) == *small);
}

}  // namespace varve::test
