// File systems on which the guarantees do not hold are reported.
#include <memory>
#include <string>

#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/mounts.hpp"
#include "support/temp_dir.hpp"
#include "varve/file_storage.hpp"

namespace varve::test {
namespace {

struct RiskWarnings final : Logger {
  void log(const LogEvent& event) override { count += event.name == "unsafe_file_system" ? 1 : 0; }
  int count = 0;
};

TEST_CASE("file system: ext4 without a journal is reported at opening", "[volumes][linux]") {
  const bool has_journal = GENERATE(false, true);
  CAPTURE(has_journal);
  const TempDir directory;
  Child child([&](const PipeEnd&, const PipeEnd&) {
    const Ext4 volume(directory.path() / "image", directory.path() / "volume");
    if (!leave_mounts() || !volume.make("32M", has_journal ? "" : "-O ^has_journal") ||
        !volume.mount())
      return cannot_mount;
    const auto warnings = std::make_shared<RiskWarnings>();
    Options options;
    options.logger = warnings;
    if (!Log::open(volume.path() / "log", options)) return 1;
    if (warnings->count != (has_journal ? 0 : 1)) return 2;
    return file_system_risk(volume.path()).empty() == has_journal ? 0 : 3;
  });
  const int status = child.wait();
  if (status == cannot_mount)
    WARN("skipped: this needs root");
  else
    CHECK(status == 0);
}

}  // namespace
}  // namespace varve::test
