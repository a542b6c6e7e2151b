// A later release can add fields to the messages between nodes.
#include "cluster/metadata/record_format.hpp"
#include "cluster/protocol/messages.hpp"
#include "cluster/protocol/relayed.hpp"
#include "cluster/routing/calls.hpp"
#include "support/catch.hpp"

namespace varve::cluster {
namespace {

// A nested struct and its message, as the release of that level has them.
template <int Level>
struct GrownItem {
  std::int32_t node = 0;
  std::string rack = "none";
  std::int64_t bytes = -1;

  void fields(auto& io) {
    io(node);
    if (Level >= 6) io.since(6, rack);
    if (Level >= 7) io.since(7, bytes);
  }
};

template <int Level>
struct GrownMessage {
  std::vector<GrownItem<Level>> items{};
  std::string last{};
  bool is_urgent = false;
  GrownItem<Level> sixth{};  // added fields that have added fields
  GrownItem<Level> seventh{};

  void fields(auto& io) {
    if (Level >= 6) io.since(6, is_urgent, sixth);
    if (Level >= 7) io.since(7, seventh);
    io(items, last);
  }
};

template <int Level>
stream::Buffer sent_at() {
  encoding::Encoder out;
  out(GrownMessage<Level>{{{1, "a", 10}, {2, "b", 20}}, "end", true, {6, "f", 60}, {7, "g", 70}});
  return out.take();
}

template <int Sender, int Receiver>
void check_exchange() {
  CAPTURE(Sender, Receiver);
  constexpr int common = std::min(Sender, Receiver);
  const stream::Buffer sent = sent_at<Sender>();
  GrownMessage<Receiver> got;
  REQUIRE(encoding::Decoder(sent).rest(got));
  REQUIRE(got.items.size() == 2);
  CHECK((got.items[1].node == 2 && got.last == "end"));
  CHECK(got.is_urgent == (common >= 6));
  CHECK(got.items[1].rack == (common >= 6 ? "b" : "none"));
  CHECK(got.items[1].bytes == (common >= 7 ? 20 : -1));
  CHECK(got.sixth.rack == (common >= 6 ? "f" : "none"));
  CHECK(got.sixth.bytes == (common >= 7 ? 60 : -1));
  CHECK(got.seventh.rack == (common >= 7 ? "g" : "none"));
}

stream::Buffer with_one_more_field(stream::Buffer message) {
  encoding::Encoder out;
  out.since(6, std::string("new"));
  const stream::Buffer section = out.take();
  message.insert(message.end(), section.begin(), section.end());
  return message;
}

}  // namespace

TEST_CASE("added fields: two releases exchange those that both know", "[formats]") {
  check_exchange<5, 6>();
  check_exchange<6, 5>();
  check_exchange<6, 6>();
  check_exchange<6, 7>();
  check_exchange<7, 6>();
  check_exchange<7, 7>();
}

TEST_CASE("added fields: they follow the message in a section for each level", "[formats]") {
  encoding::Encoder out;
  out.since(7, std::uint8_t{'c'});
  out.since(6, std::uint8_t{'b'});
  out(std::uint8_t{'a'});
  CHECK(text(out.take()) == std::string_view("a\6\0\0\0\1b\7\0\0\0\1c", 13));
}

TEST_CASE("added fields: a section that is cut off or too short is refused", "[formats]") {
  const stream::Buffer sent = sent_at<6>();
  for (std::size_t size = sent_at<5>().size() + 1; size < sent.size(); ++size) {
    GrownMessage<5> got;
    CHECK_FALSE(encoding::Decoder(Bytes(sent).first(size)).rest(got));
  }
  const stream::Buffer other = with_one_more_field(sent_at<5>());
  GrownMessage<6> got;
  CHECK_FALSE(encoding::Decoder(other).rest(got));
}

TEST_CASE("added fields: requests and replies skip them, and stored records do not", "[formats]") {
  const stream::Buffer request = encode_request({{}, message::ListPartitions{"t"}});
  CHECK(encode_request(decode_request(with_one_more_field(request)).value()) == request);
  const stream::Buffer response = encode_response(Response<Outcome>{{}, {1, 2}});
  CHECK(decode_response<Outcome>(with_one_more_field(response)).value.result == 2);
  const stream::Buffer refusal = encode_refusal({stream::Errc::not_controller});
  CHECK(decode_response<Outcome>(with_one_more_field(refusal)).status.code ==
        stream::Errc::not_controller);

  const routing::Call call = routing::CancelFetchCall{3};
  const stream::Buffer routed = routing::encode_call(call);
  CHECK(routing::encode_call(routing::decode_call(with_one_more_field(routed)).value()) == routed);
  const stream::Buffer reply = routing::encode_reply(routing::failed_reply(call, {}));
  CHECK(routing::decode_reply(call, with_one_more_field(reply)).has_value());

  CHECK(decode_relayed(with_one_more_field(encode_relayed({true, "a:1"}))).has_value());
  CHECK(decode_relayed_reply(with_one_more_field(encode_relayed_reply(request))).value() ==
        request);

  const std::string stored = encode_record(LevelRecord{4});
  LevelRecord level;
  CHECK_FALSE(decode_record(stored + std::string(text(with_one_more_field({}))), level));
}

}  // namespace varve::cluster
