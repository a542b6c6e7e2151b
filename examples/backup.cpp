// Backups: a snapshot of a log that is in use, verified, and restored to another place. Then the
// disk there goes bad, and salvage goes on with what is left.
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <string>

#include <varve/varve.hpp>

namespace {

int fail(const varve::Error& error) {
  std::cerr << "backup: " << error.message() << '\n';
  return 1;
}

// Writes over some bytes in the middle of a file.
bool spoil(const std::filesystem::path& path) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  file.seekp(static_cast<std::streamoff>(std::filesystem::file_size(path) / 2));
  return bool(file << "this is no record of anybody's");
}

// How many records can be read.
varve::Result<std::uint64_t> count(const varve::Log& log) {
  std::uint64_t records = 0;
  varve::Reader reader = log.reader(log.start_offset());
  while (reader.advance()) ++records;
  if (auto status = reader.status(); !status) return status.error();
  return records;
}

}  // namespace

int main(int argc, char** argv) {
  const std::string directory = argc > 1 ? argv[1] : "backup.varve";
  auto log = varve::Log::open(directory);
  if (!log) return fail(log.error());
  for (int i = 0; i < 1000; ++i) {
    const std::string order = "order " + std::to_string(i);
    if (auto offset = log->append({.value = varve::bytes(order)}, {varve::Ack::os}); !offset)
      return fail(offset.error());
  }

  // Appends may go on meanwhile. The snapshot is a verified copy, in a directory that must be
  // empty or missing.
  const std::string backup = directory + ".at-" + std::to_string(log->end_offset().value);
  const auto taken = log->snapshot(backup);
  if (!taken) return fail(taken.error());
  std::cout << backup << " has " << taken->offsets.size() << " records\n";

  const std::string restored = backup + ".restored";
  if (auto report = varve::restore(backup, restored); !report) return fail(report.error());

  if (!spoil(std::filesystem::path(restored) / log->segments().front().file)) return 1;
  // Damage is in the report; an error says that the log could not be read at all.
  const auto damaged = varve::verify(restored);
  if (!damaged) return fail(damaged.error());
  for (const varve::Damage& damage : damaged->damage)
    std::cout << damage.file << " is damaged: " << damage.what << '\n';

  // Whoever has a backup restores it again. Whoever has none keeps the rest: lost offsets become a
  // gap, and the damaged file stays as a copy.
  const auto salvaged = varve::salvage(restored);
  if (!salvaged) return fail(salvaged.error());
  for (const varve::Damage& lost : salvaged->lost)
    std::cout << lost.offsets.size() << " records are lost\n";
  auto rest = varve::Log::open(restored);
  if (!rest) return fail(rest.error());
  const auto records = count(*rest);
  if (!records) return fail(records.error());
  std::cout << *records << " records are left\n";
  return !damaged->intact() && *records == salvaged->records_kept ? 0 : 1;
}
