// The encoding of a call that travels through a third node.
#pragma once

#include <optional>
#include <string>

#include "cluster/metadata/records.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::cluster {

inline constexpr std::byte relayed_tag{'F'};  // the first byte of a request

struct RelayedCall {
  bool arrives = false;   // this is the second leg
  std::string address{};  // the receiver on the first leg, the sender on the second
  Millis timeout{0};
  Bytes request{};
};

VARVE_EXPORT stream::Buffer encode_relayed(const RelayedCall& call);
// The result borrows from `request`.
VARVE_EXPORT std::optional<RelayedCall> decode_relayed(Bytes request);

// An error is varve::Errc::indeterminate if the receiver may have got the request.
VARVE_EXPORT stream::Buffer encode_relayed_reply(const Result<stream::Buffer>& reply);
VARVE_EXPORT Result<stream::Buffer> decode_relayed_reply(Bytes reply);

}  // namespace varve::inline v0::cluster
