// A broker with default options on a real file system, which its queues and another program fill.
#include <fstream>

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

struct WithFewInodes : test::OnExt4 {
  static constexpr const char* mkfs = "mkfs.ext4 -q -F -b 4096 -N 256";
};

TEST_CASE("way out: a broker without inodes goes on once files are deleted", "[no_space][linux]") {
  const test::Volume volume(WithFewInodes{}, 56u << 20);
  if (!volume.is_mounted()) return;
  QueuesOnVolume rig(volume.path("broker"));
  rig.create();
  std::filesystem::create_directory(volume.path("files"));
  for (int i = 0; std::ofstream(volume.path("files") / std::to_string(i)).is_open(); ++i)
    REQUIRE(i < 1000);
  CHECK_FALSE(rig.produce(batch_of({"a"})).status.ok());
  REQUIRE(comes_true([&] {
    const auto full = rig.finding("disk-full", "");
    return full && full->cause.find("no free inodes; delete files") != std::string::npos;
  }));
  std::filesystem::remove_all(volume.path("files"));
  CHECK(comes_true([&] { return rig.produce(batch_of({"b"})).status.ok(); }));
  CHECK(comes_true([&] { return !rig.finding("disk-full", ""); }));
}

}  // namespace
}  // namespace varve::stream::suite
