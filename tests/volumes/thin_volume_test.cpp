// Real writes fail under each kind of log. It is reopened, and read after a remount.
#include "volumes/thin_volume.hpp"

#include <string>
#include <vector>

#include "support/durable_service.hpp"
#include "varve/file_storage.hpp"

namespace varve::test::thin_volume {
namespace {

// Parts of the names of the files that have reserved blocks.
std::vector<std::string> reserving_files(const ServiceKind& kind) {
  std::vector<std::string> files{"0.log"};
  if (kind.has_journal) files.emplace_back(".ring");
  if (kind.is_replica) files.emplace_back("REPLICA");
  return files;
}

void fail_writes(const ThinVolume& volume, const ServiceKind& kind, const std::string& file) {
  CAPTURE(kind.name, file);
  const auto disk = [&](const char* name) {
    return open_file_storage(volume.path(name), /*create=*/true).value();
  };
  // Without threads, nothing is written while the pool is being exhausted.
  DurableService service(kind, {.background = Background::manual}, 30'000);
  service.open(disk("log"), disk("journal")).value();
  service.run(4).value();
  int rounds = 0;
  do {
    REQUIRE(++rounds < 40);
    volume.exhaust_pool(file);
  } while (service.run(1));
  volume.enlarge_pool();
  {
    const auto mappings = map_segments(*disk("log"));
    // The first opening may be the one that learns of a failed write-back.
    if (!service.open(disk("log"), disk("journal")))
      service.open(disk("log"), disk("journal")).value();
    service.run(4).value();
    service.close();
  }
  volume.remount();
  service.open(disk("log"), disk("journal")).value();
  service.require_all_acknowledged();
  service.close();
  for (const char* name : {"log", "journal"}) std::filesystem::remove_all(volume.path(name));
}

TEST_CASE("thin volume: no kind of log loses anything after failed writes", "[recovery][linux]") {
  const std::string mkfs =
      GENERATE("mkfs.ext4 -q -F -b 4096 -E lazy_itable_init=0,lazy_journal_init=0", "mkfs.xfs -q");
  CAPTURE(mkfs);
  const ThinVolume volume(mkfs);
  if (!volume.is_mounted()) return;
  for (const ServiceKind& kind : service_kinds())
    for (const std::string& file : reserving_files(kind)) fail_writes(volume, kind, file);
}

}  // namespace
}  // namespace varve::test::thin_volume
