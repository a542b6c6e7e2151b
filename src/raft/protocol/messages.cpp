#include "raft/protocol/messages.hpp"

namespace varve::inline v0::raft {

std::vector<std::byte> encode_message(Message message) {
  auto kind = static_cast<std::uint8_t>(message.index());
  return message.visit([&](auto& one) { return Encoder::encode_all(kind, one); });
}

std::optional<Message> decode_message(Bytes bytes, UnknownFields unknown) {
  if (bytes.empty()) return std::nullopt;
  std::optional<Message> message(std::in_place);
  if (!message->reset_to(static_cast<std::size_t>(bytes[0]))) return std::nullopt;
  Decoder decoder(bytes.subspan(1));
  message->visit([&](auto& one) { decoder(one); });
  if (!(unknown == UnknownFields::skip ? decoder.ok() : decoder.done())) message.reset();
  return message;
}

}  // namespace varve::inline v0::raft
