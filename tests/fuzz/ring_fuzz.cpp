// Any rounds in the ring of a log that has lost power.
//
// The input is a series of changes: a byte that selects the file and block, a byte of flags, a size of
// two bytes, and that many bytes for the start of the block. Flag 1 repairs the checksums of the records
// and the body, and flag 2 that of the header.
#include <cstdint>

#include "fuzz/crashed_journal.hpp"
#include "support/storage_files.hpp"
#include "varve/detail/replay/ring_files.hpp"
#include "varve/inspect.hpp"

namespace varve {
namespace {

using namespace detail;

void repair_body(fuzz::Buffer& round) {
  std::uint64_t check = 0;
  std::size_t at = round_header_bytes;
  while (const auto record = RingRecord::first_of(Bytes(round).subspan(at))) {
    store_le(round.data() + at, record->computed_check());
    check = record->chained(check);
    at += record->span();
  }
  store_le(round.data() + 40, check);
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  const LogAndJournal crashed = CrashedFiles::get().copy();
  const std::uint64_t id = read_ring_id(*crashed.shared).value().value_or(0);
  const Buffer file = test::copy_files(*crashed.shared).at(std::string(ring_names[0]));
  Buffer seed;
  for (std::size_t at = 0; at < file.size(); at += ring_block_bytes) {
    const auto header = parse_round_header(Bytes(file).subspan(at), id, at);
    if (!header) break;
    const std::size_t size = round_header_bytes + header->body_bytes;
    put_number(seed, static_cast<std::uint8_t>(2 * at / ring_block_bytes));
    put_number(seed, std::uint8_t{3});
    put_number(seed, static_cast<std::uint16_t>(size));
    put_bytes(seed, Bytes(file).subspan(at, size));
  }
  return {{"seed-rounds", seed}};
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  const fuzz::LogAndJournal crashed = fuzz::CrashedFiles::get().copy();
  {
    const auto lock = crashed.shared->lock().value();
    const std::uint64_t id = read_ring_id(*crashed.shared).value().value_or(0);
    const RingFiles ring = RingFiles::open(*crashed.shared, id, OpenMode::write).value();
    fuzz::Input input(fuzz::input_bytes(data, size));
    for (Bytes head; (head = input.take(2)).size() == 2;) {
      const auto place = static_cast<std::uint32_t>(head[0]);
      const auto flags = static_cast<std::uint32_t>(head[1]);
      const std::uint64_t position = place / 2 % 16 * ring_block_bytes;
      const Bytes given = input.take(input.number<std::uint16_t>());
      fuzz::Buffer round(given.begin(), given.end());
      round.resize(std::max(round.size(), round_header_bytes));
      if ((flags & 1) != 0) repair_body(round);
      if ((flags & 2) != 0)
        store_le(round.data() + 56, checksum(Bytes(round).first(56), id + position));
      ring.file(place % 2).write_at({position}, round).value();
    }
  }
  const auto report = verify(*crashed.shared);
  fuzz::must(report || report.error() == Errc::unsupported_format, "verify reports all damage");
  crashed.check_opening();
  return 0;
}
