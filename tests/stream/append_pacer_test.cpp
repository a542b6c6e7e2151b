#include "stream/node/append_pacer.hpp"

#include <deque>
#include <numeric>
#include <vector>

#include "support/catch.hpp"

namespace varve::stream {
namespace {

struct PacedPartition {
  void produce(const ProduceRequest& request, Done<ProduceResult> done) {
    order.push_back(request.to.partition);
    replies_at_once ? done({}) : open.push_back(std::move(done));
  }
  void acknowledge() {
    for (const Done<ProduceResult>& done : std::exchange(open, {})) done({});
  }

  std::vector<int> order;
  std::vector<Done<ProduceResult>> open;
  bool replies_at_once = false;
};

// Five small batches fit one sync.
struct PacedPartitions {
  std::shared_ptr<PacedPartition> add(int batches, std::size_t size = 1300, Ack ack = Ack::disk) {
    auto partition = all.emplace_back(std::make_shared<PacedPartition>());
    for (int i = 0; i < batches; ++i) {
      pacer->produce(partition, {.to = {"t", i}, .batch = Bytes(content).first(size), .ack = ack},
                     [this](const ProduceResult&) { ++replies; });
    }
    return partition;
  }
  void add_crowd() {
    for (std::size_t i = 0; i <= AppendPacer::unpaced_partitions_max; ++i) add(6);
  }

  std::vector<std::byte> content = std::vector<std::byte>(4000);
  int replies = 0;
  std::shared_ptr<AppendPacer> pacer = std::make_shared<AppendPacer>(8192);
  std::deque<std::shared_ptr<PacedPartition>> all;
};

TEST_CASE("append pacer: few partitions, large batches and unsynced ones do not wait") {
  PacedPartitions paced;
  CHECK(paced.add(20)->open.size() == 20);
  paced.add_crowd();
  CHECK(paced.add(20, 4000)->open.size() == 20);
  CHECK(paced.add(20, 1300, Ack::os)->open.size() == 20);
}

TEST_CASE("append pacer: among many, a partition waits only for itself and keeps its order") {
  PacedPartitions paced;
  paced.add_crowd();
  const auto partition = paced.add(20);
  paced.pacer->produce(partition, {.to = {"t", 20}, .ack = Ack::os}, [](const ProduceResult&) {});
  CHECK(partition->open.size() == 5);
  partition->acknowledge();
  CHECK(partition->open.size() == 5);
  SECTION("while the others hang") {
    for (int round = 0; round < 3; ++round) partition->acknowledge();
    CHECK(paced.replies == 20);
  }
  SECTION("when it fails at once") {
    partition->replies_at_once = true;
    partition->acknowledge();
    CHECK(paced.replies == 20);
  }
  SECTION("when its callbacks are lost") {
    for (int round = 0; round < 3; ++round) (void)std::exchange(partition->open, {});
  }
  SECTION("when the others have caught up") {
    paced.all[0]->acknowledge();
    paced.all[1]->acknowledge();
    partition->acknowledge();
    CHECK(partition->open.size() == 11);
  }
  std::vector<int> expected(21);
  std::iota(expected.begin(), expected.end(), 0);
  CHECK(partition->order == expected);
}

}  // namespace
}  // namespace varve::stream
