#include "cluster/protocol/relayed.hpp"

#include "cluster/metadata/encoding.hpp"

namespace varve::inline v0::cluster {
namespace {

constexpr std::uint8_t relayed_version = 1;

// They differ from the first byte of a refusal by a node that does not know relayed calls.
constexpr std::uint8_t relay_replied = 'R';
constexpr std::uint8_t relay_not_sent = 'N';
constexpr std::uint8_t relay_unknown = 'U';

}  // namespace

stream::Buffer encode_relayed(const RelayedCall& call) {
  encoding::Encoder out;
  out(relayed_tag, relayed_version, call.arrives, call.address, call.timeout, call.request);
  return out.take();
}

std::optional<RelayedCall> decode_relayed(Bytes request) {
  encoding::Decoder in(request);
  std::uint8_t tag = 0;
  std::uint8_t version = 0;
  RelayedCall call;
  in.rest(tag, version, call.arrives, call.address, call.timeout, call.request);
  if (!in.ok() || std::byte{tag} != relayed_tag || version != relayed_version) return std::nullopt;
  return call;
}

stream::Buffer encode_relayed_reply(const Result<stream::Buffer>& reply) {
  encoding::Encoder out;
  if (reply) {
    out(relay_replied, *reply);
  } else {
    const bool sent = reply.error() == varve::Errc::indeterminate;
    out(sent ? relay_unknown : relay_not_sent, reply.error().message());
  }
  return out.take();
}

Result<stream::Buffer> decode_relayed_reply(Bytes reply) {
  encoding::Decoder in(reply);
  std::uint8_t outcome = 0;
  Bytes body;
  if (!in.rest(outcome, body))
    return Error(varve::Errc::indeterminate, "the relay's reply cannot be decoded");
  if (outcome == relay_replied) return stream::Buffer(body.begin(), body.end());
  if (outcome == relay_not_sent)
    return Error(std::make_error_code(std::errc::host_unreachable), std::string(text(body)));
  return Error(varve::Errc::indeterminate, std::string(text(body)));
}

}  // namespace varve::inline v0::cluster
