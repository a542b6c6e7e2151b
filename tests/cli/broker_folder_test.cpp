// The commands that change a log refuse a broker's folders.
#include <filesystem>
#include <string>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"
#include "varve/stream/codec.hpp"

namespace varve::test {
namespace {

TEST_CASE("cli: append, compact and trim refuse a broker's folders", "[cli]") {
  const TempDir root;
  const std::string partition = root.path() / "t-0.BwcHBwcHRweHBwcHBwcHBw";
  const std::string metadata = root.path() / "_metadata";
  for (const std::string& folder : {partition, metadata})
    REQUIRE(varve::Log::open(folder).value().append({.value = varve::bytes("kept")}));
  const std::string link = root.path() / "link";
  std::filesystem::create_directory_symlink(partition, link);

  for (const std::string& folder :
       {partition, partition + "/", link, metadata, root.path().string()}) {
    for (const Outcome& outcome : {run_varve({"append", folder}), run_varve({"compact", folder}),
                                   run_varve({"trim", folder, "--before", "1"})}) {
      CHECK(outcome.exit != ok);
      CHECK_THAT(outcome.err, Catch::Contains("belongs to a broker"));
    }
  }
  CHECK(run_varve({"trim", partition, "--before", "1", "--dry-run"}).exit == ok);
  CHECK(run_varve({"read", partition}).out == "kept\n");
  CHECK_FALSE(std::filesystem::exists(root.path() / "MANIFEST"));
  CHECK(run_varve({"append", (root.path() / "other").string()}).exit == ok);
}

#ifdef VARVE_CLI_STREAM
TEST_CASE("cli: a partition's batch that cannot be decoded is damage", "[cli]") {
  const TempDir root;
  Options options;
  options.codecs = {stream::batch_codec()};
  Log log = Log::open(root.path(), std::move(options)).value();
  const EncodedBatch batch{stream::batch_codec_id, 1, 20, {}, {}, bytes("not a Kafka batch")};
  REQUIRE(log.submit({&batch, 1}, log.end_offset(), Ack::os));
  REQUIRE(log.close());
  const Outcome read = run_varve({"read", root.path()});
  CHECK(read.exit == corrupt);
  CHECK_THAT(read.err, Catch::Contains("cannot be decompressed"));
}
#endif

}  // namespace
}  // namespace varve::test
