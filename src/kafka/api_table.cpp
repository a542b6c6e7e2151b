#include "kafka/api_table.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "kafka/handlers/support.hpp"
#include "kafka/wire/own_apis.hpp"
#include "varve/detail/base/never_destroyed.hpp"

namespace varve::inline v0::kafka {
namespace {

void refuse_skimmed(Call& call, wire::ProduceRequest& request, wire::ProduceResponse& response) {
  const std::string why =
      fmt::format("a request of {} bytes exceeds the limit of {}; raise kafka.request_bytes_max",
                  call.buffer()->skimmed_size, call.context().options.limits.request_bytes_max);
  if (request.acks == 0) call.outcome = {.respond = false, .disconnect = why};
  for_each_partition(request.topics, response.topics, topic_check(call, Operation::write),
                     [&](const auto& topic, const auto& /*partition*/, auto& answer) {
                       call.note_append(topic, Code::message_too_large);
                       set_status(answer, {Code::message_too_large, why});
                     });
}

template <class Request>
class TypedCall final : public Call {
 public:
  using Call::Call;

  bool decode(Bytes rest) override {
    // Only ApiVersions gets here with an unknown version. Its handler needs no body then.
    if (!Request::api.serves(version())) return true;
    std::size_t elements = 0;
    if (!wire::decode_request(rest, version(), request_, &elements)) return false;
    charge_elements(elements);
    return true;
  }

  wire::Encoder encode([[maybe_unused]] std::int32_t throttle_ms) override {
    if constexpr (requires { response_.throttle_ms; }) response_.throttle_ms = throttle_ms;
    // Here, because requests complete in any order but are encoded in that of their arrival.
    if constexpr (std::is_same_v<Request, wire::ProduceRequest>)
      session().refused.extend_refusals(response_);
    const int served = Request::api.serves(version()) ? version() : 0;
    wire::Encoder encoder = wire::begin_response(Request::api, served, header().correlation_id);
    encoder(response_);
    return encoder;
  }

 private:
  void handle() override {
    if constexpr (std::is_same_v<Request, wire::ProduceRequest>) {
      if (buffer()->skimmed_size != 0) return refuse_skimmed(*this, request_, response_);
    }
    kafka::handle(*this, request_, response_);
  }

  Request request_;
  typename Request::Response response_;
};

class TokenCall final : public Call {
 public:
  using Call::Call;

  bool decode(Bytes rest) override {
    request_.token.data = text(rest);
    return true;
  }

  wire::Encoder encode(std::int32_t /*throttle_ms*/) override {
    // This form has no error field: a failed login only closes the connection.
    outcome.respond = response_.error == wire::Code::none;
    wire::Encoder encoder(0, false);
    encoder.raw(bytes(response_.token.data));
    return encoder;
  }

 private:
  void handle() override { kafka::handle(*this, request_, response_); }

  wire::SaslAuthenticateRequest request_;
  wire::SaslAuthenticateResponse response_;
};

template <class Made>
std::shared_ptr<Call> make_call_of(Call::Setup setup) {
  // Not make_shared: its control block is another class to compile for each API.
  Call* const call = new Made(std::move(setup));
  return std::shared_ptr<Call>(call);  // NOLINT(modernize-make-shared)
}

}  // namespace

std::span<const ApiEntry> api_table() {
  static detail::NeverDestroyed table([] {
    std::vector<ApiEntry> entries;
    const auto add = [&]<class Request>(std::type_identity<Request>) {
      entries.push_back({Request::api, make_call_of<TypedCall<Request>>});
    };
    wire::for_each_served_request(add);
    return entries;
  }());
  return *table;
}

const ApiEntry* find_api(int key) {
  const auto table = api_table();
  const auto found = std::find_if(table.begin(), table.end(),
                                  [&](const ApiEntry& entry) { return entry.api.key == key; });
  return found == table.end() ? nullptr : &*found;
}

std::shared_ptr<Call> make_token_call(Call::Setup setup) {
  return make_call_of<TokenCall>(std::move(setup));
}

}  // namespace varve::inline v0::kafka
