// A replicated queue with default options, whose three real file systems are all full.
#include <array>
#include <chrono>
#include <string>
#include <vector>

#include "raft/trio.hpp"
#include "volumes/volume.hpp"

namespace varve::test::full_replicas {
namespace {

using namespace std::chrono_literals;

TEMPLATE_TEST_CASE("full volume: a replicated queue takes jobs again once it is drained",
                   "[no_space][linux]", OnExt4, OnXfs) {
  const Volume first(TestType{});
  if (!first.is_mounted()) return;
  const Volume second(TestType{});
  const Volume third(TestType{});
  const std::array volumes{&first, &second, &third};
  std::array<Machine, 3> members;
  std::vector<std::string> founders;
  founders.reserve(members.size());
  for (Machine& member : members) {
    member.start();
    founders.push_back(member.address);
  }
  for (std::size_t i = 0; i < members.size(); ++i)
    members[i].log = open_log(
        volumes[i]->path("jobs"),
        {.replicator = members[i].node->replicator("q", {.founders = founders, .forwards = true}),
         .delete_consumed = true});
  Log& log = *members.front().log;
  const std::string job(100'000, 'j');
  const auto add_job = [&] { return append_text(log, job, {}).has_value(); };
  REQUIRE(comes_true(add_job));
  Reader worker = log.open_reader("worker").value();

  for (int round = 0; round < 2; ++round) {
    CAPTURE(round);
    const Offset begin = log.end_offset();
    while (log.end_offset() - begin < 120) REQUIRE(comes_true(add_job));
    for (const Volume* volume : volumes) volume->fill();
    const Offset full_end = log.high_watermark();
    Result<Offset> appended = begin;
    while (appended) appended = append_text(log, job, {});
    REQUIRE((appended.error() == Errc::indeterminate || fails_with(appended, Errc::no_space)));

    REQUIRE(comes_true(
        [&] {
          for (const RecordView& record : worker) REQUIRE((text(*record.value) == job));
          return worker.commit().has_value() && add_job();
        },
        120s));
    REQUIRE(worker.next_offset() >= full_end);
    for (const Volume* volume : volumes) volume->empty();
    for (const Machine& member : members) {
      REQUIRE(comes_true([&] { return member.log->high_watermark() >= worker.next_offset(); }));
      REQUIRE(!member.log->replication().failure);
    }
  }
}

}  // namespace
}  // namespace varve::test::full_replicas
