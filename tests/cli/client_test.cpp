// varve topic, group, produce and consume against a real server.
#ifdef VARVE_CLI_CLIENT

#include <algorithm>
#include <csignal>
#include <string>

#include "log_dir.hpp"
#include "served.hpp"
#include "support/reserved_port.hpp"

using namespace varve::test;
using Catch::Contains;
using nlohmann::json;

TEST_CASE("cli: topics are created, described, altered and deleted", "[cli][client]") {
  const Served broker;
  broker.out({"topic", "create", "orders", "--partitions", "2", "--retention", "1h", "--config",
              "segment.bytes=1MiB"});
  CHECK_THAT(broker.refusal({"topic", "create", "orders"}), Contains("--if-not-exists"));
  CHECK(broker.objects({"topic", "create", "orders", "--if-not-exists"})[0]["created"] == false);
  CHECK_THAT(broker.refusal({"topic", "create", "a/b"}), Contains("'a/b'"));
  CHECK_THAT(broker.refusal({"topic", "create", "x", "--config", "no.such=1"}),
             Contains("no.such"));
  CHECK(broker.out({"topic", "list"}) == "TOPIC   PARTITIONS  REPLICAS\norders  2           1\n");

  broker.out({"produce", "orders", "--partition", "1"}, "a\nb\n");
  broker.out({"topic", "alter", "orders", "--partitions", "3", "--retention-bytes", "1g"});
  json topic = broker.objects({"topic", "describe", "orders"})[0];
  CHECK(topic["configs"] == json{{"retention.ms", "3600000"},
                                 {"retention.bytes", "1073741824"},
                                 {"segment.bytes", "1048576"}});
  REQUIRE(topic["partitions"].size() == 3);
  CHECK(topic["partitions"][1]["end_offset"] == 2);
  broker.out({"topic", "alter", "orders", "--reset", "retention.ms", "--compact"});
  CHECK_THAT(broker.out({"topic", "describe", "orders"}),
             Contains("cleanup.policy=compact") && !Contains("retention.ms"));
  CHECK_THAT(broker.refusal({"topic", "alter", "orders", "--partitions", "1"}),
             Contains("--partitions 1"));

  broker.out({"topic", "create", "more"});
  CHECK(broker.objects({"topic", "delete", "orders", "more"}).size() == 2);
  for (const Arguments& command :
       {Arguments{"topic", "describe", "orders"}, Arguments{"topic", "delete", "orders"},
        Arguments{"consume", "orders"}})
    CHECK_THAT(broker.refusal(command), Contains("varve topic list"));
  broker.out({"topic", "delete", "orders", "--if-exists"});
  CHECK(broker.objects({"topic", "list"}).empty());
}

TEST_CASE("cli: a refusal at the partition limit has only its own remedy", "[cli][client]") {
  const Served broker({"topics.node_partitions_max=2"});
  CHECK_THAT(broker.refusal({"topic", "create", "t", "--partitions", "3"}),
             Contains("raise topics.node_partitions_max") && !Contains("id_limit"));
}

TEST_CASE("cli: consume prints more records than its queue holds", "[cli][client]") {
  const Served broker;
  std::string lines;
  for (int i = 0; i < 150'000; ++i) lines += std::to_string(i) + '\n';
  broker.out({"produce", "many"}, lines);
  CHECK((broker.out({"consume", "many"}) == lines));
}

TEST_CASE("cli: records pass through a topic unchanged", "[cli][client]") {
  const Served broker;
  const json records = json::parse(R"([
    {"timestamp": "2026-03-01T10:00:00.125Z", "key": "a", "value": {"base64": "CgP/AHo="},
     "headers": [{"name": "h", "value": ""}, {"name": "h", "value": null}]},
    {"timestamp": "2026-03-01T11:00:00.000Z", "key": "", "value": null, "headers": []},
    {"timestamp": "2026-03-01T12:00:00.000Z", "key": null, "value": "", "headers": []}])");
  CHECK(broker.out({"produce", "new", "--json", "--compress", "ZSTD:3"}, records.dump()) ==
        "0\t0\n0\t1\n0\t2\n");
  const LogDir dir;
  run_varve({"append", dir.path(), "--json"}, broker.out({"consume", "new", "--json"}));
  broker.out({"produce", "copy", "--json"}, run_varve({"read", dir.path(), "--json"}).out);
  json copied = broker.objects({"consume", "copy"});
  for (json& record : copied)
    for (const char* field : {"topic", "partition", "offset"}) CHECK(record.erase(field) == 1);
  CHECK(copied == records);
  const json middle = broker.objects(
      {"consume", "new", "--from", "2026-03-01 10:30Z", "--until", "2026-03-01 12:00Z"});
  REQUIRE(middle.size() == 1);
  CHECK(middle[0]["offset"] == 1);
}

TEST_CASE("cli: produce keeps the marks of Windows text only with --raw", "[cli][client]") {
  const Served broker;
  const std::string input = "\xEF\xBB\xBFone\r\ntwo\r\n";
  CHECK(broker.run({"produce", "t"}, input).err.empty());
  broker.out({"produce", "t", "--raw"}, input);
  CHECK(broker.out({"consume", "t"}) == "one\ntwo\n" + input);
}

TEST_CASE("cli: consume takes the positions of read", "[cli][client]") {
  const Served broker;
  broker.out({"produce", "t", "--key-separator", "\\t", "--ack", "os"}, "a\t1\r\nb\t2\r\nc\t3");
  CHECK(broker.out({"consume", "t", "--keys"}) == "a\t1\nb\t2\nc\t3\n");
  CHECK(broker.out({"consume", "t", "--from", "-2"}) == "2\n3\n");
  CHECK(broker.out({"consume", "t", "--from", "1", "--until", "2", "-f"}) == "2\n");
  CHECK(broker.out({"consume", "t", "--max", "1"}) == "1\n");
  CHECK(broker.out({"consume", "t", "--from", "end"}).empty());
  CHECK_THAT(broker.refusal({"consume", "t", "--from", "4"}), Contains("--from 4"));
  CHECK_THAT(broker.refusal({"consume", "t", "--partition", "1"}), Contains("--partition 1"));

  RunningVarve follow(broker.command({"consume", "t", "--from", "2", "-f"}));
  CHECK(follow.read_line() == "3");
  RunningVarve produce(broker.command({"produce", "t"}));
  produce.write("4\n");
  CHECK(produce.read_line() == "0\t3");
  CHECK(follow.read_line() == "4");
  broker.out({"topic", "alter", "t", "--partitions", "2"});
  broker.out({"produce", "t", "--partition", "1"}, "5\n");
  CHECK(follow.read_line() == "5");
  follow.send(SIGINT);
  CHECK(follow.wait() == ok);
}

TEST_CASE("cli: produce prints the place of each record in input order", "[cli][client]") {
  const Served broker;
  broker.out({"topic", "create", "t", "--partitions", "3"});
  std::string input;
  for (int i = 0; i < 3000; ++i) input += std::to_string(i) + "=" + std::to_string(i) + "\n";
  const auto places = lines_of(broker.out({"produce", "t", "--key-separator", "="}, input));
  const json records = broker.objects({"consume", "t"});
  REQUIRE((places.size() == 3000 && records.size() == 3000));
  for (const json& record : records)
    REQUIRE(places.at(std::stoul(record["value"].get<std::string>())) ==
            record["partition"].dump() + "\t" + record["offset"].dump());
  CHECK(places[21].starts_with(std::to_string(1'173'551'340 % 3)));  // murmur2 of "21"
}

TEST_CASE("cli: produce names the line that the broker refuses", "[cli][client]") {
  const Served broker;
  broker.out({"topic", "create", "t", "--config", "max.message.bytes=1k"});
  const Outcome refused = broker.run({"produce", "t"}, std::string(2000, 'x'));
  check_complaint(refused, error);
  CHECK(refused.out == "-\t-\n");
  CHECK_THAT(refused.err, Contains("line 1") && Contains("max.message.bytes"));
  broker.out({"topic", "alter", "t", "--config", "max.message.bytes=4M"});
  const std::string large = std::string(2u << 20, 'x') + "\n";
  CHECK_THAT(broker.refusal({"produce", "t"}, error, large), Contains("--max-record-bytes"));
  broker.out({"produce", "t", "--max-record-bytes", "2M"}, large);
  CHECK((broker.out({"consume", "t"}) == large));
}

TEST_CASE("cli: a group continues after what it printed, and can be reset", "[cli][client]") {
  const Served broker;
  broker.out({"produce", "t"}, "a\nb\nc\nd\n");
  CHECK(broker.out({"consume", "t", "--group", "g", "--max", "1"}) == "a\n");
  json group = broker.objects({"group", "describe", "g"})[0];
  CHECK(group["lag"] == 3);
  CHECK(group["partitions"][0]["committed_offset"] == 1);
  CHECK(broker.out({"group", "list"}) == "GROUP  STATE  MEMBERS  LAG\ng      Empty  0        3\n");
  CHECK(broker.out({"consume", "t", "--group", "g"}) == "b\nc\nd\n");
  CHECK(broker.out({"consume", "t", "--group", "g"}).empty());

  CHECK(broker.objects({"group", "reset", "g", "--to", "start", "--dry-run"})[0]["new_offset"] ==
        0);
  CHECK(broker.objects({"group", "reset", "g", "--to", "-1"})[0]["old_offset"] == 4);
  CHECK_THAT(broker.refusal({"group", "reset", "g", "--to", "9"}), Contains("--to 9"));
  CHECK_THAT(broker.refusal({"consume", "t", "-g", "g", "--from", "1"}, usage),
             Contains("varve group reset"));
  {
    RunningVarve member(broker.command({"consume", "t", "--group", "g", "-f"}));
    CHECK(member.read_line() == "d");
    group = broker.objects({"group", "describe", "g"})[0];
    CHECK(group["partitions"][0]["member"] == group["members"][0]["member"]);
    CHECK_THAT(broker.refusal({"group", "reset", "g", "--to", "0"}),
               Contains("stop the consumers"));
    CHECK_THAT(broker.refusal({"group", "delete", "g"}), Contains("stop the consumers"));
    member.send(SIGTERM);
    CHECK(member.wait() == ok);
  }
  CHECK(broker.objects({"group", "describe", "g"})[0]["lag"] == 0);
  broker.out({"group", "delete", "g"});
  CHECK_THAT(broker.refusal({"group", "describe", "g"}), Contains("varve group list"));

  CHECK(broker.out({"consume", "t", "--group", "late", "--from", "end"}).empty());
  broker.out({"produce", "t"}, "e\n");
  CHECK(broker.out({"consume", "t", "--group", "late", "--from", "end"}) == "e\n");
}

TEST_CASE("cli: a group commits nothing that could not be printed", "[cli][client]") {
  const Served broker;
  broker.out({"produce", "t"}, "a\nb\n");
  const int full = ::open("/dev/full", O_WRONLY | O_CLOEXEC);
  const StreamFile unused;
  CHECK(wait_for(start_varve(broker.command({"consume", "t", "--group", "g"}), unused.descriptor(),
                             full, unused.descriptor())) == error);
  close(full);
  CHECK(broker.out({"consume", "t", "--group", "g"}) == "a\nb\n");
}

TEST_CASE("cli: a broker that is not running is reported with the remedy", "[cli][client]") {
  const ReservedPort broker;  // the port of a stopped broker could go to another test's server
  for (Arguments command : {Arguments{"topic", "list"}, Arguments{"produce", "t"},
                            Arguments{"consume", "t", "-g", "g"}, Arguments{"acl", "list"}}) {
    command.insert(command.end(), {"--broker", broker.address(), "--timeout", "1h"});
    const Outcome outcome = run_varve(command, "a\n");
    check_complaint(outcome, error);
    CHECK_THAT(outcome.err, Contains(broker.address()) && Contains("varve serve"));
  }
  check_complaint(run_varve({"topic", "list", "--broker", "127.0.0.1:99999"}), usage);
}

#endif
