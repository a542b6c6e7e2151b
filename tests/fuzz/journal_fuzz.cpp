// Any records in a journal of version 1, which is converted to a ring and replayed.
//
// The input is a series of a key of 32 bytes, a size of one byte, and a value of that size.
#include <cstdint>

#include "fuzz/crashed_journal.hpp"
#include "varve/detail/replay/stored_journal.hpp"

std::map<std::string, varve::fuzz::Buffer> varve::fuzz::seeds() {
  Buffer seed;
  const auto put = [&](const detail::JournalRecord& record) -> Result<void> {
    put_bytes(seed, detail::journal_key(record));
    put_number(seed, static_cast<std::uint8_t>(record.data.size()));
    put_bytes(seed, record.data);
    return {};
  };
  const LogAndJournal crashed = CrashedFiles::get().copy();
  const auto journal = detail::StoredJournal::open(crashed.shared).value();
  for (const auto& [id, lease] : journal.leases()) {
    put({.kind = detail::JournalKind::lease, .lease = id, .data = bytes("log")}).value();
    journal.read(lease, put).value();
  }
  return {{"seed-records", seed}};
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  const fuzz::LogAndJournal crashed;
  test::write_files(*crashed.own, fuzz::CrashedFiles::get().own);
  {
    Log journal = Log::open(crashed.shared, test::small_log()).value();
    crashed.shared->open(detail::journal_name, OpenMode::create).value();
    fuzz::Input input(fuzz::input_bytes(data, size));
    for (Bytes key; !(key = input.take(sizeof(detail::JournalKey))).empty();)
      journal.append(Record{key, input.take(input.number<std::uint8_t>())}, test::os_ack).value();
  }
  crashed.check_opening();
  return 0;
}
