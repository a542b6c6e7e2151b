// Input in another encoding or format than the command expects.
#include <fstream>
#include <string>
#include <string_view>

#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

std::string widened(std::u16string_view units, bool big_endian = false) {
  std::string out;
  for (const char16_t unit : units) {
    out += static_cast<char>(big_endian ? unit >> 8 : unit & 0xFF);
    out += static_cast<char>(big_endian ? unit & 0xFF : unit >> 8);
  }
  return out;
}

TEST_CASE("text encoding: records with the mark of UTF-16 or UTF-32 are refused", "[cli][input]") {
  const TempDir directory;
  const std::string log = (directory.path() / "log").string();
  for (const std::string& input :
       {widened(u"\uFEFFone\r\ntwo\r\n"), widened(u"\uFEFF\u4E0A\U0001F30A\n", true),
        widened(u"\uFEFFone"), std::string("\0\0\xFE\xFF\0\0\0a", 8)}) {
    for (const Arguments& command : {Arguments{"append", log}, Arguments{"append", log, "--json"},
                                     Arguments{"append", log, "--key-separator", "="}}) {
      const Outcome refused = run_varve(command, input);
      check_complaint(refused, error);
      CHECK_THAT(refused.err, Catch::Contains("is UTF-16"));
    }
  }
  CHECK(run_varve({"read", log}).out.empty());
}

TEST_CASE("text encoding: binary lines keep their bytes", "[cli][input]") {
  const TempDir directory;
  const std::string log = (directory.path() / "log").string();
  std::string all = widened(u"\uFEFFone\n", true);
  CHECK(run_varve({"append", log, "--raw"}, all).exit == ok);
  for (const std::string& input : {std::string("\xFF\x81\x82\n"), widened(u"ab") + "\n",
                                   "a\n" + widened(u"\uFEFFone\n", true)}) {
    CHECK(run_varve({"append", log}, input).err.empty());
    all += input;
  }
  CHECK(run_varve({"read", log}).out == all);
}

#ifdef VARVE_CLI_SERVE
TEST_CASE("text encoding: a file of secrets in UTF-16 is refused", "[cli][input]") {
  const TempDir directory;
  const std::string data = (directory.path() / "data").string();
  const std::string file = (directory.path() / "file").string();
  std::ofstream(file) << widened(u"\uFEFFsecret\r\n");
  const Outcome tls = run_varve({"serve", data, "--kafka", "127.0.0.1:0", "--set",
                                 "tls.key=" + file, "--set", "tls.certificate=" + file});
  CHECK_THAT(tls.err, Catch::Contains(file) && Catch::Contains("in PEM format"));
  CHECK_THAT(run_varve({"serve", data, "--print-config", "--admin-password-file", file}).err,
             Catch::Contains(file + " is not UTF-8 text"));
#ifdef VARVE_CLI_ENCRYPT
  CHECK_THAT(run_varve({"read", data, "--key-file", file}).err,
             Catch::Contains(file + " is not UTF-8 text"));
#endif
}

TEST_CASE("text encoding: --config is JSON, in UTF-8 or in UTF-16 with its mark", "[cli][serve]") {
  const TempDir directory;
  const auto load = [&](const std::string& name, const std::string& content) {
    const std::string file = (directory.path() / name).string();
    std::ofstream(file) << content;
    return run_varve({"serve", "data", "--print-config", "--config", file});
  };
  const auto check_refused = [&](const std::string& content, const char* words) {
    const Outcome refused = load("a.conf", content);
    CHECK(refused.exit == usage);
    CHECK_THAT(refused.err, Catch::Contains(words) && !Catch::Contains("hunter2"));
  };
  check_refused("# note\nauth:\n  admin_password: hunter2\n", "must be JSON");
  check_refused(widened(u"\uFEFF---\r\n"), "must be JSON");
  check_refused("listeners=PLAINTEXT://:9092\n", "must be JSON");
  check_refused("[auth]\nadmin_password = \"hunter2\"\n", "JSON object");
  check_refused("hunter2", "must be JSON");
  for (const std::string& other :
       {std::string("\xFF\xFE\0\0{\0\0\0", 8), widened(u"{}"), widened(u"\uFEFF{}\xD800"),
        widened(u"\uFEFF{}") + " ", std::string("{} // hunter2\xE9")})
    check_refused(other, "is not UTF-8 text");
  CHECK_THAT(load("a.yaml", widened(u"\uFEFF{\"topics.default_partitions\": 37}")).out,
             Catch::Contains("\"topics.default_partitions\": 37"));
}
#endif

}  // namespace
}  // namespace varve::test
