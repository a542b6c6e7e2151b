// Any records in the journal of a log that has lost power. Opening both succeeds or reports damage.
//
// The input is a series of a key of 32 bytes, a size of one byte, and a value of that size.
#include <cstdint>

#include "fuzz/fuzz.hpp"
#include "support/small_log.hpp"
#include "varve/detail/journal/journal_format.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/memory_storage.hpp"

namespace varve {
namespace {

struct Crashed {
  Crashed() {
    Log log = open(Access::read_write).value();
    for (int i = 0; i < 5; ++i) log.append({.value = bytes("record")}).value();
    for (const auto& disk : {own, shared}) disk->cut_power({.keep = 0}).value();
  }

  Result<Log> open(Access access) const {
    Options options = test::small_log();
    options.access = access;
    options.environment = std::make_shared<test::SettableEnvironment>();
    const auto journal = Journal::open(shared, {.write_back_bytes = 64u << 10,
                                                .background = Background::manual,
                                                .environment = options.environment});
    if (!journal.has_value()) return journal.error();
    options.journal = *journal;
    return Log::open(own, options);
  }

  std::shared_ptr<FaultyStorage> own = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<FaultyStorage> shared = std::make_shared<FaultyStorage>(make_memory_storage());
};

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  Buffer seed;
  const Log journal = Log::open(Crashed().shared, test::small_log()).value();
  for (const RecordView& record : journal.reader({0})) {
    put_bytes(seed, *record.key);
    put_number(seed, static_cast<std::uint8_t>(record.value->size()));
    put_bytes(seed, *record.value);
  }
  return {{"seed-records", seed}};
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  const Crashed crashed;
  {
    Log journal = Log::open(crashed.shared, test::small_log()).value();
    fuzz::Input input(fuzz::input_bytes(data, size));
    for (Bytes key; !(key = input.take(sizeof(detail::JournalKey))).empty();)
      journal.append(Record{key, input.take(input.number<std::uint8_t>())}, test::os_ack).value();
  }
  for (const Access access : {Access::read_only, Access::read_write}) {
    const auto log = crashed.open(access);
    fuzz::must(log || log.error() == Errc::corrupt || log.error() == Errc::unsupported_format,
               "what does not open is corrupt or of another version");
  }
  return 0;
}
