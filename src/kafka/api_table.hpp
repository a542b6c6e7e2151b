// The APIs that are served, and how a frame becomes a Call.
#pragma once

#include <cstddef>
#include <memory>
#include <span>

#include "kafka/call.hpp"

namespace varve::inline v0::kafka {

struct ApiEntry {
  wire::Api api{};
  std::shared_ptr<Call> (*make_call)(Call::Setup setup) = nullptr;
};

std::span<const ApiEntry> api_table();  // ordered by key
const ApiEntry* find_api(int key);      // null if it is not served

// A bare SASL message, which follows SaslHandshake version 0. It counts as SaslAuthenticate.
std::shared_ptr<Call> make_token_call(Call::Setup setup);

}  // namespace varve::inline v0::kafka
