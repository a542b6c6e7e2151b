// A scenario that tests the simulated disk itself.
#include <fcntl.h>
#include <unistd.h>

#include "cluster_sim/actions.hpp"

namespace varve::cluster_sim {
namespace {

void require_of_disk(bool holds, const char* otherwise) {
  if (!holds) violate("the simulated disk follows its model", otherwise);
}

struct Bench {
  static constexpr std::size_t file_bytes = 16 * simos::Disk::page_bytes;
  struct alignas(simos::Disk::page_bytes) Pages : std::array<char, file_bytes> {};

  void run(const std::function<void()>& calls) {
    simos::Process& process = scheduler().start_process(host);
    scheduler().join(scheduler().spawn(process, calls));
    scheduler().kill(process);
  }
  int open(const char* name, int flags = 0) const {
    return ::open((disk.root() / name).c_str(), O_RDWR | O_CREAT | flags, 0600);
  }
  void sync_names() const { ::fsync(::open(disk.root().c_str(), O_RDONLY)); }
  static bool fill(int fd, char letter, off_t position = 0) {
    Pages pages{};
    pages.fill(letter);
    return ::pwrite(fd, pages.data(), pages.size(), position) > 0;
  }
  static bool shows(int fd, char letter) {
    Pages pages{};
    return ::pread(fd, pages.data(), pages.size(), 0) > 0 &&
           std::ranges::count(pages, letter) == std::ssize(pages);
  }
  bool has(const char* name, char letter) const {
    return simos::contents_of(disk.root() / name) == std::string(file_bytes, letter);
  }

  simos::Disk disk;
  simos::Host host{.id = 9, .disk = &disk};
};

void test_failed_syncs(Bench& bench) {
  bench.run([&] {
    for (const char* const name : {"retried", "rewritten"}) {
      const int fd = bench.open(name);
      Bench::fill(fd, 'a');
      bench.disk.fails_once = true;
      require_of_disk(::fdatasync(fd) != 0, "a sync does not fail");
      require_of_disk(::fdatasync(fd) == 0, "the next sync fails too");
      require_of_disk(Bench::shows(fd, 'a'), "the cache does not show lost pages");
      require_of_disk(!Bench::shows(bench.open(name, O_DIRECT), 'a'), "a direct read shows them");
    }
    const int fd = bench.open("rewritten");
    require_of_disk(Bench::fill(fd, 'a') && ::fdatasync(fd) == 0, "a write fails");
    bench.sync_names();
    bench.disk.fails_reads = true;
    require_of_disk(!Bench::shows(fd, 'a'), "a read does not fail");
    bench.disk.fails_reads = false;
  });
  bench.disk.cut_power(1);
  require_of_disk(!bench.has("retried", 'a'), "a second sync has written lost pages");
  require_of_disk(bench.has("rewritten", 'a'), "pages stay lost after a write");
}

void test_direct_writes(Bench& bench) {
  bench.run([&] {
    const int direct = bench.open("direct", O_DIRECT);
    require_of_disk(!Bench::fill(direct, 'b', 1), "a direct write needs no alignment");
    Bench::fill(direct, 'b');
    Bench::fill(bench.open("synced", O_DIRECT | O_DSYNC), 'b');
    bench.sync_names();
  });
  const int boot_id = bench.disk.boot_id;
  bench.disk.lose_cache(0);
  require_of_disk(bench.disk.boot_id == boot_id, "a lost cache is a reboot");
  require_of_disk(!bench.has("direct", 'b'), "a direct write needs no sync");
  require_of_disk(bench.has("synced", 'b'), "a write with O_DSYNC is lost");
}

void test_names(Bench& bench) {
  const fs::path& root = bench.disk.root();
  std::set<std::pair<bool, bool>> outcomes;
  for (int round = 0; round < 64; ++round) {
    bench.run([&] {
      fs::remove(root / "new");
      bench.open("old");
      bench.open("deleted");
      bench.sync_names();
      fs::rename(root / "old", root / "new");
      fs::remove(root / "deleted");
    });
    bench.disk.cut_power(0.5);
    require_of_disk(fs::exists(root / "old") != fs::exists(root / "new"), "a rename is torn");
    outcomes.emplace(fs::exists(root / "new"), fs::exists(root / "deleted"));
  }
  require_of_disk(outcomes.size() == 4, "a directory's changes do not persist separately");
}

}  // namespace

void disk_model(Scene& scene) {
  Bench bench{simos::Disk(scene.world.root / "bench")};
  test_failed_syncs(bench);
  test_direct_writes(bench);
  test_names(bench);
}

}  // namespace varve::cluster_sim
