#include "varve/join.hpp"

#include "support/catch.hpp"
#include "varve/inspect.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve::test {

TEST_CASE("join: a rewritten segment may overlap the next snapshot", "[snapshot]") {
  const auto write = [](std::uint64_t begin, std::uint64_t end) {
    Log log = Log::open(make_memory_storage()).value();
    log.skip_to({begin}).value();
    for (std::uint64_t i = begin; i <= end; ++i) {
      const std::string value(5000, static_cast<char>('a' + i));  // one frame
      log.append({.value = bytes(value)}).value();
    }
    log.truncate_suffix({end}).value();
    std::shared_ptr<StorageBackend> copy = make_memory_storage();
    log.snapshot(*copy).value();
    return copy;
  };
  const std::vector<std::shared_ptr<StorageBackend>> parts{write(0, 6), write(3, 9), nullptr};
  std::size_t next = 0;
  const auto to = make_memory_storage();
  join_snapshots([&] { return parts.at(next++); }, *to).value();
  CHECK(verify(*to).value().intact());
  const Log log = Log::open(to).value();
  std::string letters;
  Reader reader = log.reader({0});
  for (const RecordView& record : reader) letters += text(*record.value).front();
  CHECK(letters == "abcdefghi");
}

TEST_CASE("join: a batch without its first records does not replace the whole one", "[snapshot]") {
  Log log = Log::open(make_memory_storage()).value();
  const std::string value(5000, 'v');
  const std::vector<Record> batch(10, Record{.value = bytes(value)});  // one frame
  log.append(batch).value();
  const std::vector<std::shared_ptr<StorageBackend>> parts{make_memory_storage(),
                                                           make_memory_storage(), nullptr};
  log.snapshot(*parts[0]).value();
  if (GENERATE(false, true)) log.append(batch).value();
  log.truncate_prefix({4}).value();
  log.snapshot(*parts[1]).value();
  std::size_t next = 0;
  const auto to = make_memory_storage();
  join_snapshots([&] { return parts.at(next++); }, *to).value();
  CHECK(verify(*to).value().intact());
  const Log joined = Log::open(to).value();
  Offset expected{0};
  Reader reader = joined.reader({0});
  for (const RecordView& record : reader) {
    CHECK(record.offset == expected);
    expected = expected + 1;
  }
  CHECK(expected == log.end_offset());
}

}  // namespace varve::test
