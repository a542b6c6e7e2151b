#include <algorithm>

#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"

using namespace varve;
using namespace varve::test;

namespace {

using Ends = std::vector<Offset>;

// Batches of 1 to 7 small records, and a few that are larger than a frame.
Ends append_batches(Log& log) {
  Ends ends;
  for (std::size_t i = 0; i < 200; ++i) {
    varve::Batch batch;
    for (std::size_t n = i % 50 == 9 ? 200 : i % 7 + 1; n > 0; --n) {
      batch.add(std::string(30, 'x'));
      if (i % 3 == 0) batch.header("name", "value");
    }
    ends.push_back(log.append(batch, os_ack).value().end);
  }
  return ends;
}

Ends ends_of_records(Reader reader) {
  Ends ends;
  for (const RecordView& record : reader)
    if (reader.at_batch_end()) ends.push_back(record.offset + 1);
  REQUIRE(reader.status());
  return ends;
}

}  // namespace

TEST_CASE("reader: at_batch_end is never true inside an atomic batch", "[read]") {
  Log log = open_log(make_memory_storage(), with_still_clock());
  const Ends ends = append_batches(log);
  // The second read from inside a large batch verifies only a part of it.
  for (const Offset from : {Offset{0}, ends[8] + 5, ends[8] + 5}) {
    const Ends found = ends_of_records(log.reader(from));
    CHECK(std::includes(ends.begin(), ends.end(), found.begin(), found.end()));
    REQUIRE(found.size() > 5);
    CHECK(found.back() == ends.back());
  }
  CHECK(ends_of_records(log.reader({0}, {.until = ends[1] - 1})).empty());
}

TEST_CASE("reader: at_batch_end finds every append if the log keeps the ends", "[read]") {
  const auto storage = make_memory_storage();
  Options options = small_log();
  if (GENERATE(true, false))
    options.keep_batch_ends = true;
  else
    options.replicator = std::make_shared<LoneReplicator>();
  Log log = open_log(storage, options);
  Ends ends = append_batches(log);
  for (int i = 0; i < 3; ++i) ends.push_back(append_text(log, "single").value() + 1);
  CHECK(ends_of_records(log.reader({0})) == ends);

  Ends of_batches;
  Reader reader = log.reader({0});
  while (const auto batch = reader.next_batch().value())
    if (reader.at_batch_end()) of_batches.push_back(batch->offsets.end);
  CHECK(of_batches == ends);

  REQUIRE(log.close());
  CHECK(ends_of_records(open_log(storage, read_only()).reader({0})) == ends);
}
