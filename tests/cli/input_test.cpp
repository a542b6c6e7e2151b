// Flags and input as people type and save them, and output on a terminal.
#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <fstream>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "cli/record_json.hpp"
#include "command.hpp"
#include "log_dir.hpp"
#include "support/catch.hpp"

using namespace varve::test;
using Catch::Contains;

namespace {

std::string numbered_lines(int first, int last) {
  std::string lines;
  for (int i = first; i <= last; ++i) lines += std::to_string(i) + "\n";
  return lines;
}

// What a terminal receives on standard output and standard error.
std::string run_on_terminal(const Arguments& arguments) {
  const int master = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
  REQUIRE((master >= 0 && grantpt(master) == 0 && unlockpt(master) == 0));
  std::array<char, 4096> buffer{};
  REQUIRE(ptsname_r(master, buffer.data(), buffer.size()) == 0);
  const int screen = ::open(buffer.data(), O_RDWR | O_NOCTTY | O_CLOEXEC);
  const pid_t process = start_varve(arguments, screen, screen, screen);
  close(screen);
  std::string shown;
  for (ssize_t got = 0; (got = ::read(master, buffer.data(), buffer.size())) > 0;)
    shown.append(buffer.data(), static_cast<std::size_t>(got));
  wait_for(process);
  close(master);
  return shown;
}

}  // namespace

TEST_CASE("cli: flags take units, any case and relative positions", "[cli]") {
  const LogDir dir;
  const std::string log = dir.path();
  const std::string all = numbered_lines(1, 20);
  REQUIRE(run_varve({"append", log, "--segment-bytes", "1MB", "--ack", "DISK"}, all).exit == ok);
  CHECK(run_varve({"trim", log, "--dry-run", "--keep-bytes", "1g"}).exit == ok);
  CHECK(run_varve({"compact", log, "--dry-run", "--delete-retention", "1h"}).exit == ok);
  CHECK(run_varve({"read", log, "--from", "-10"}).out == numbered_lines(11, 20));
  CHECK(run_varve({"read", log, "--from", "-100", "--until", "-18"}).out == "1\n2\n");
  CHECK(run_varve({"read", log, "--from", "@2020-12-25 10:00 UTC"}).out == all);
  CHECK(run_varve({"read", log, "--from", "-1d", "-f", "--until", "end"}).out == all);
  CHECK(run_varve({"trim", log, "--before", "-2"}).exit == ok);
  CHECK(run_varve({"read", log}).out == "19\n20\n");
}

TEST_CASE("cli: a usage error names the flag and the help", "[cli]") {
  CHECK_THAT(run_varve({"read", "log", "--max", "lots"}).err,
             Contains("--max: 'lots'") && Contains("'varve read --help'"));
  CHECK_THAT(run_varve({"read", "--folow"}).err, Contains("unknown flag '--folow'"));
  CHECK_THAT(run_varve({"raed", "log"}).err, Contains("unknown command 'raed'"));
}

TEST_CASE("cli: a Windows text file gives the records of a clean one", "[cli][input]") {
  const LogDir dir;
  const std::string mark = "\xEF\xBB\xBF";
  const std::string input = mark + "one\r\n\r\n" + mark + "t\rwo\r\n";
  CHECK(run_varve({"append", dir.path()}, mark).out.empty());
  const Outcome old_mac = run_varve({"append", dir.path()}, "one\rtwo\r");
  check_complaint(old_mac, error);
  CHECK_THAT(old_mac.err, Contains("CR alone"));
  CHECK(run_varve({"append", dir.path()}, input).err.empty());
  run_varve({"append", dir.path(), "--raw"}, input);
  CHECK(run_varve({"read", dir.path()}).out == "one\n\nt\rwo\n" + input);
}

TEST_CASE("cli: keyed input may come from Windows", "[cli][input]") {
  const LogDir dir;
  const std::string input = "\xEF\xBB\xBFk\tOslo\r\nl\tRome\r";
  const Outcome append = run_varve({"append", dir.path(), "--key-separator", "\\t"}, input);
  CHECK(append.err.empty());
  CHECK(run_varve({"read", dir.path(), "--keys"}).out == "k\tOslo\nl\tRome\n");
  run_varve({"append", dir.path(), "--key-separator", "\\t", "--raw"}, input);
  CHECK(run_varve({"read", dir.path(), "--keys", "--from", "2"}).out == input + "\n");
  const Outcome wide = run_varve({"append", dir.path(), "--key-separator", "="}, "\xFF\xFEk");
  check_complaint(wide, error);
  CHECK_THAT(wide.err, Contains("UTF-16"));
}

TEST_CASE("cli: a key that is probably wrong gets one warning", "[cli][input]") {
  const LogDir dir;
  for (const std::string line : {"k,v\n", "k = v\n", "\"k\"=v\n", "\xE9=v\n"}) {
    const Outcome append =
        run_varve({"append", dir.path(), "--key-separator", "="}, ("a=b\n" + line).append(line));
    check_complaint(append, ok);
    CHECK_THAT(append.err, Contains("warning: line 2"));
    CHECK(lines_of(append.out).size() == 3);
  }
}

TEST_CASE("cli: append --json imports what read --json prints", "[cli][input]") {
  const std::string exported =
      R"({"offset":0,"timestamp":"2026-03-01T10:00:00.125Z","epoch":1,"key":"a",)"
      R"("value":{"base64":"CgP/AHo="},"headers":[{"name":"type","value":"proto"}]})"
      "\n"
      R"({"offset":1,"timestamp":"2026-03-01T10:00:01.000Z","epoch":1,"key":"a\\\"}",)"
      R"("value":null,"headers":[]})"
      "\n";
  auto records = nlohmann::json::array();
  for (const std::string& line : lines_of(exported)) records.push_back(nlohmann::json::parse(line));
  for (const std::string& input :
       {exported, records.dump(), records.dump(0), records[0].dump(2) + "\n" + records[1].dump(2),
        "\xEF\xBB\xBF" + records[0].dump() + "\r\n\r\n" + records[1].dump()}) {
    const LogDir dir;
    CAPTURE(input);
    CHECK(run_varve({"append", dir.path(), "--json"}, input).out == "0\n1\n");
    auto imported = nlohmann::json::array();
    for (const std::string& line : lines_of(run_varve({"read", dir.path(), "--json"}).out)) {
      imported.push_back(nlohmann::json::parse(line));
      imported.back()["epoch"] = 1;
      imported.back().erase("append_time");
    }
    CHECK(imported == records);
  }
}

TEST_CASE("cli: append prints every offset, wherever the log ends", "[cli][input]") {
  const LogDir dir;
  int end = 0;
  for (const int count : {9, 1, 1, 88, 3, 2500}) {
    CHECK(run_varve({"append", dir.path()}, numbered_lines(1, count)).out ==
          numbered_lines(end, end + count - 1));
    end += count;
  }
}

TEST_CASE("cli: JSON records of any shape survive many reads, syncs and segments", "[cli][input]") {
  std::mt19937 random(1);
  const auto some_bytes = [&](std::size_t size_max) -> std::optional<std::string> {
    if (random() % 5 == 0) return std::nullopt;
    std::string text(random() % size_max, '"');
    const unsigned range = random() % 2 == 0 ? 128 : 256;
    for (std::size_t i = 0; i < text.size(); i += 1 + random() % 20)
      text[i] = static_cast<char>(random() % range);
    return text;
  };
  const LogDir from;
  varve::Log log = varve::Log::open(from.path()).value();
  for (int i = 0; i < 3000; ++i) {
    varve::cli::JsonRecord record{some_bytes(20), some_bytes(i % 100 == 0 ? 400'000 : 300)};
    while (random() % 2 == 0) record.headers.push_back({some_bytes(9).value_or(""), some_bytes(9)});
    std::vector<varve::Header> headers;
    REQUIRE(log.append(record.view(headers), {.ack = varve::Ack::os}));
  }
  REQUIRE(log.close());
  const std::string exported = run_varve({"read", from.path(), "--json"}).out;
  REQUIRE(exported.size() > 5 << 20);
  const LogDir to;
  const Outcome imported =
      run_varve({"append", to.path(), "--json", "--segment-bytes", "1MiB"}, exported);
  CHECK((imported.exit == ok && imported.out == numbered_lines(0, 2999)));
  // Each log has its own epoch and append times.
  const auto without_epochs = [](const std::string& lines) {
    std::vector<nlohmann::json> records;
    for (const std::string& line : lines_of(lines)) {
      records.emplace_back(nlohmann::json::parse(line)).erase("epoch");
      records.back().erase("append_time");
    }
    return records;
  };
  CHECK((without_epochs(run_varve({"read", to.path(), "--json"}).out) == without_epochs(exported)));
  CHECK(run_varve({"verify", to.path()}).exit == ok);
}

TEST_CASE("cli: bad JSON stops the import at its line, without waiting for more", "[cli][input]") {
  for (const std::string bad : {R"({"value":"b")", R"({"value":"b)", "text", R"({"msg":"b"})"}) {
    const LogDir dir;
    RunningVarve append({"append", dir.path(), "--json"});
    append.write("{\"value\":\"a\"}\n\n" + bad + "\n{\"value\":\"c\"}\n");
    CHECK(append.read_line() == "0");
    CHECK(append.wait() == error);
    CHECK_THAT(append.errors(), Contains("line 3: "));
    CHECK(run_varve({"read", dir.path()}).out == "a\n");
  }
}

TEST_CASE("cli: --max-record-bytes sets the size limit exactly", "[cli][input]") {
  const LogDir dir;
  const std::string line = std::string(2u << 20, 'x') + "\n";
  CHECK_THAT(run_varve({"append", dir.path()}, line).err, Contains("--max-record-bytes"));
  check_complaint(run_varve({"append", dir.path(), "--max-record-bytes", "2M"}, "x" + line), error);
  CHECK(run_varve({"append", dir.path(), "--max-record-bytes", "2M"}, line).out == "0\n");
  CHECK(run_varve({"append", dir.path(), "--max-record-bytes", "100M"}, line).out == "1\n");
  CHECK((run_varve({"read", dir.path()}).out == line + line));
  const Outcome small =
      run_varve({"append", dir.path(), "--max-record-bytes", "2M", "--segment-bytes", "1M"});
  check_complaint(small, usage);
  CHECK_THAT(small.err, Contains("--segment-bytes"));
}

TEST_CASE("cli: a terminal shows control characters as text, a pipe gets the bytes", "[cli]") {
  const LogDir dir;
  const std::string line = "user \033[2J logged in\n";
  run_varve({"append", dir.path()}, line);
  std::ofstream(dir.path() + "/note\033[2J").put('x');
  CHECK(run_varve({"read", dir.path()}).out == line);
  for (const Arguments& command : {Arguments{"read", dir.path()}, Arguments{"verify", dir.path()},
                                   Arguments{"info", dir.path()}, Arguments{"read", "no\033[2J"}})
    CHECK_THAT(run_on_terminal(command), Contains("\\x1b[2J") && !Contains("\033[2J"));
  CHECK_THAT(run_on_terminal({"--help"}), !Contains("\\n"));
}

TEST_CASE("cli: --from -N counts records, not the gaps that compaction left", "[cli][read]") {
  const LogDir dir;
  run_varve({"append", dir.path(), "--key-separator", "="}, "a=1\nb=2\nc=3\nd=4\nd=5\nd=6\nd=7\n");
  REQUIRE(run_varve({"compact", dir.path(), "--all"}).exit == ok);
  CHECK(run_varve({"read", dir.path(), "--from", "-1"}).out == "7\n");
  CHECK(run_varve({"read", dir.path(), "--from", "-3"}).out == "2\n3\n7\n");
  CHECK(run_varve({"read", dir.path(), "--from", "-5"}).out == "1\n2\n3\n7\n");
}

TEST_CASE("cli: --file-mode sets the mode of a log and of its copies, and it stays", "[cli]") {
  const LogDir dir;
  const LogDir backup;
  const LogDir restored;
  const auto check_mode = [](const LogDir& log, unsigned mode) {
    for (const auto& file : std::filesystem::directory_iterator(log.path())) {
      INFO(file.path());
      CHECK(static_cast<unsigned>(file.status().permissions()) == mode);
    }
  };
  REQUIRE(run_varve({"append", dir.path(), "--file-mode", "640"}, "a\n").exit == ok);
  fill_small_segments(dir, 2000);
  check_mode(dir, 0640);
  REQUIRE(run_varve({"backup", dir.path(), backup.path(), "--file-mode", "600"}).exit == ok);
  check_mode(backup, 0600);
  REQUIRE(run_varve({"restore", backup.path(), restored.path(), "--file-mode", "0660"}).exit == ok);
  check_mode(restored, 0660);
  check_mode(dir, 0640);
}
