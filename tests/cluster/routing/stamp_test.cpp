// Restores on a file system without creation times, and of a directory without a stamp.
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <fstream>

#include "deployment.hpp"
#include "support/paths.hpp"

namespace {
std::atomic<bool> hides_creation_times{false};
}

// Replaces the C library's, to answer as NFS and older file systems do.
// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
extern "C" int statx(int folder, const char* path, int flags, unsigned mask,
                     struct statx* status) noexcept {
  const long result = ::syscall(SYS_statx, folder, path, flags, mask, status);
  if (result == 0 && hides_creation_times) status->stx_mask &= ~STATX_BTIME;
  return static_cast<int>(result);
}

namespace varve::stream {
namespace {

struct WithoutCreationTimes {
  WithoutCreationTimes() { hides_creation_times = true; }
  WithoutCreationTimes(const WithoutCreationTimes&) = delete;
  WithoutCreationTimes& operator=(const WithoutCreationTimes&) = delete;
  ~WithoutCreationTimes() { hides_creation_times = false; }
};

Strings stamp_files(Deployment& at) {
  Strings names;
  for (const auto& file :
       std::filesystem::directory_iterator(at.nodes.node(1).directory / "_stamp"))
    names.push_back(file.path().filename());
  return names;
}

TEST_CASE("stamp: without creation times, a restore fences and a restart does not",
          "[cluster][history][real]") {
  const WithoutCreationTimes file_system;
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  client.write("whole");
  at.back_up();
  REQUIRE(client.end(true) == Errc::none);
  CHECK(stamp_files(at).size() == 2);

  at.back_up();
  client.write("debit");
  at.restore_files();
  CHECK(client.add(0) == Errc::producer_fenced);
  CHECK(client.end(true) == Errc::producer_fenced);
  CHECK(at.read() == Strings{"whole"});
}

TEST_CASE("stamp: a restore onto a file system without creation times fences",
          "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  TransactionalClient client(at, "id");
  at.back_up();
  client.write("debit");
  const WithoutCreationTimes file_system;
  at.restore_files();
  CHECK(client.end(true) == Errc::producer_fenced);
}

TEST_CASE("stamp: one of version 2 marks a copy", "[cluster][history]") {
  const WithoutCreationTimes file_system;
  Deployment at(1);
  TransactionalClient client(at, "id");
  std::string witness;
  std::string stamp;
  std::ifstream(test::tests_dir / "cluster/golden/stamp_v2.txt") >> witness >> stamp;
  Strings written = stamp_files(at);
  std::sort(written.begin(), written.end());
  CHECK(written.at(0).size() == stamp.size());
  CHECK(written.at(0).starts_with("2-" + written.at(1) + "-"));
  for (const std::string& name : {witness, stamp})
    std::ofstream(at.nodes.node(1).directory / "_stamp" / name).close();
  at.back_up();
  CHECK(client.add(0) == Errc::producer_fenced);
}

TEST_CASE("stamp: a new cluster does not warn when its coordinator moves", "[cluster][history]") {
  Deployment at(3);
  at.init("id");
  for (std::int32_t id = 1; id <= 3; ++id) {
    at.move_coordinator(id);
    CHECK(at.nodes.node(id).events->count("restore_unknown") == 0);
  }
}

TEST_CASE("stamp: a start without one warns if there are transactional ids", "[cluster][history]") {
  Deployment at(GENERATE(1, 3));
  const auto events = std::make_shared<EventNames>();
  for (std::int32_t id = 1; id <= at.nodes.size(); ++id)
    at.nodes.node(id).broker_options.logger = events;
  at.back_up();
  at.restore();
  at.back_up();  // now all have a stamp again
  TransactionalClient client(at, "id");
  at.back_up();
  client.write("a");
  CHECK(events->count("restore_unknown") == 0);
  at.restore();
  CHECK(comes_true([&] { return events->count("restore_unknown") >= 1; }));
}

}  // namespace
}  // namespace varve::stream
