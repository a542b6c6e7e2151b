// A client that is refused for lack of a listener's memory is served when it tries again later.
#include <list>

#include "kafka/rig.hpp"
#include "kafka/wire/search.hpp"

namespace varve::test {

TEST_CASE("way out: a search that lacks response memory succeeds later") {
  constexpr std::size_t budget = 1 << 20;
  KafkaRig rig({.response_memory_bytes = budget}, {.fetch_bytes_max = 8 << 20});
  KafkaClient client(rig.server);
  const auto batch = batch_of(std::string(500'000, 'a'));
  for (int i = 0; i < 17; ++i) client.call(produce_of(batch));  // more than the kernel buffers
  const wire::VarveSearchRequest search{produce_of(batch).topics.at(0).name, {"b"}};

  // The server drops the readers that stall, so a slow run needs further ones.
  std::list<KafkaClient> deaf;
  std::string refusal;
  REQUIRE(comes_true([&] {
    if (rig.server.statistics().response_memory_bytes == 0 && deaf.size() < 8)
      deaf.emplace_back(rig.server, 4096).send(fetch_of(0), 12);
    refusal = client.call(search).message.value_or("");
    return !refusal.empty();
  }));
  CHECK(refusal == "kafka.response_memory_bytes is used up; retry later");
  CHECK(comes_true([&] { return client.call(search).scanned_records > 0; }));
}

TEST_CASE("way out: a client that is dropped for request memory is served when it reconnects") {
  constexpr std::size_t budget = 1 << 20;
  KafkaRig rig({.request_bytes_max = budget, .request_memory_bytes = budget});
  const auto batch = batch_of(std::string(900'000, 'a'));
  const std::string frame = request_frame(produce_of(batch), 9);
  std::list<KafkaClient> slow;
  for (int i = 0; i < 12; ++i) slow.emplace_back(rig.server).send_bytes(frame.substr(0, 20'000));
  REQUIRE(comes_true([&] { return rig.server.statistics().connections_dropped > 0; }));
  CHECK(errors_of(KafkaClient(rig.server).call(produce_of(batch))).empty());
}

}  // namespace varve::test
