// A Kafka request without its size prefix: any bytes. What decodes can be encoded, and that
// encoding decodes to the same request.
#include <cstdint>
#include <string>

#include "fuzz/fuzz.hpp"
#include "kafka/produce_skimmer.hpp"
#include "kafka/samples.hpp"
#include "kafka/wire/own_apis.hpp"

namespace varve {
namespace {

namespace wire = kafka::wire;

template <class Request>
void check_request(Bytes rest, int version) {
  Request request;
  std::size_t elements = 0;
  if (!wire::decode_request(rest, version, request, &elements)) return;
  fuzz::must(elements <= rest.size(), "every element takes at least one byte");

  const std::string frame = test::request_frame(request, version);
  Bytes again = bytes(frame).subspan(4);
  Request second;
  fuzz::must(wire::decode_header(again) && wire::decode_request(again, version, second),
             "an encoded request decodes");
  fuzz::must(test::request_frame(second, version) == frame, "a request keeps its meaning");
}

void check_skimming(Bytes frame) {
  kafka::ProduceSkimmer skimmer(static_cast<std::uint32_t>(frame.size()));
  const std::size_t used = skimmer.consume(frame.first(frame.size() / 2));
  skimmer.consume(frame.subspan(used));
  fuzz::must(skimmer.done() != skimmer.failed(), "a whole frame is skimmed or refused");
  fuzz::must(skimmer.outline().size() <= frame.size(), "skimming does not enlarge a frame");
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  wire::for_each_served_request([&]<class Request>(std::type_identity<Request>) {
    const std::string frame =
        test::request_frame(test::filled<Request>(), Request::api.version_max);
    put_bytes(seeds["seed-" + std::string(Request::api.name)], bytes(frame).subspan(4));
  });
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  Bytes rest = fuzz::input_bytes(data, size);
  check_skimming(rest);
  const auto header = wire::decode_header(rest);
  if (!header) return 0;
  wire::for_each_served_request([&]<class Request>(std::type_identity<Request>) {
    if (Request::api.key == header->key && Request::api.serves(header->version))
      check_request<Request>(rest, header->version);
  });
  return 0;
}
