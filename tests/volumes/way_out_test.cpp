// A broker with default options on a real file system, which its queues and another program fill.
#include "stream/way_out_model.hpp"
#include "volumes/volume.hpp"

namespace varve::stream::suite {
namespace {

struct QueuesOnVolume final : QueueRig {
  std::shared_ptr<EventNames> names = std::make_shared<EventNames>();
  std::filesystem::path directory;
  std::optional<Broker> opened;

  explicit QueuesOnVolume(std::filesystem::path path) : directory(std::move(path)) { restart(); }
  void restart() override {
    opened.reset();
    opened.emplace(Broker::open(directory, {.logger = names, .environment = clock}).value());
  }
  Broker& broker() override { return *opened; }
  Service& service() override { return *opened->service(); }
  std::vector<Service*> nodes() override { return {&service()}; }
  int events(const std::string& name) override { return names->count(name); }
};

TEMPLATE_TEST_CASE("way out: remedies end every refusal on a full volume, and lose no job",
                   "[no_space][linux]", test::OnExt4, test::OnXfs) {
  check_way_out(1, [](std::uint64_t seed) {
    // Producers leave the reserve free, and forgotten queues also a tenth of the whole volume.
    const test::Volume volume(TestType{}, 56u << 20);
    if (!volume.is_mounted()) return true;
    QueuesOnVolume rig(volume.path("broker"));
    return WayOutModel(rig, seed, {[&] { volume.fill(); }, [&] { volume.empty(); }}).run();
  });
}

}  // namespace
}  // namespace varve::stream::suite
