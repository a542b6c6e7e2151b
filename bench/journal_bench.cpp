// One durable record of 200 bytes in each of 1,000 logs.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstring>
#include <string>
#include <vector>

#include "peers/stores.hpp"
#include "support/machine.hpp"
#include "support/threads.hpp"
#include "varve/journal.hpp"

namespace {

using namespace bench;

constexpr std::size_t log_count = 1000;
constexpr std::size_t value_bytes = 200;
constexpr std::size_t warm_up_rounds = 4;  // in which the logs take their leases

template <class Round>
void time_rounds(Sample& sample, std::size_t rounds, const Round& round) {
  Latencies latencies;
  for (std::size_t i = 0; i < rounds; ++i) {
    const std::uint64_t begin = ticks();
    round(i);
    if (i >= warm_up_rounds) latencies.add(ticks() - begin);
  }
  sample.set(latencies);
}

void many_logs(Sample& sample, bool shared) {
  raise_descriptor_limit();
  const Directory directory;
  varve::Options options{.reserve_bytes = 32u << 10};
  if (shared) options.journal = varve::Journal::open(directory / "journal").value();
  std::vector<varve::Log> logs;
  logs.reserve(log_count);
  for (std::size_t i = 0; i < log_count; ++i)
    logs.push_back(varve::Log::open(directory.path() / std::to_string(i), options).value());
  const Payload payload(value_bytes);
  const std::size_t rounds = shared ? 64 : 9;
  time_rounds(sample, rounds, [&](std::size_t round) {
    const varve::Record record{.value = varve::bytes(payload(round))};
    for (varve::Log& log : logs) log.append(record, {.ack = varve::Ack::os}).value();
    for (varve::Log& log : logs) log.sync().value();
  });
  for (const varve::Log& log : logs)
    require(log.durable_offset().value == rounds, "records are not durable");
}

// Page by page, so that a later sync does not write large pages.
int open_zeroed(const std::filesystem::path& path, std::size_t size) {
  const int fd = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  require(fd >= 0, "cannot create a file");
  const std::vector<char> zeros(4096);
  for (std::size_t done = 0; done < size; done += zeros.size())
    require(::write(fd, zeros.data(), zeros.size()) > 0, "cannot write a file");
  require(::fdatasync(fd) == 0, "cannot sync a file");
  return fd;
}

// Stores into mapped files, and overwrites a part of one more file with copies.
void bare_journal(Sample& sample) {
  constexpr std::size_t rounds = 64;
  constexpr std::size_t file_bytes = rounds * value_bytes;
  const Directory directory;
  std::vector<char*> files(log_count);
  for (std::size_t i = 0; i < log_count; ++i) {
    const int fd = open_zeroed(directory.path() / std::to_string(i), file_bytes);
    void* const mapping = ::mmap(nullptr, file_bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    require(mapping != MAP_FAILED && ::close(fd) == 0, "cannot map a file");
    files[i] = static_cast<char*>(mapping);
  }
  const int journal = open_zeroed(directory / "journal", log_count * file_bytes);
  const Payload payload(value_bytes);
  std::string copies;
  time_rounds(sample, rounds, [&](std::size_t round) {
    const std::string_view value = payload(round);
    copies.clear();
    for (char* const file : files) {
      value.copy(file + round * value_bytes, value_bytes);
      copies += value;
    }
    require(::pwrite(journal, copies.data(), copies.size(),
                     static_cast<off_t>(round * copies.size())) == std::ssize(copies) &&
                ::fdatasync(journal) == 0,
            "cannot write the journal");
  });
  ::close(journal);
  for (char* const file : files) ::munmap(file, file_bytes);
}

const Registration samples([] {
  add("journal/varve", [](Sample& sample) { many_logs(sample, true); });
  add("journal/sync_each", [](Sample& sample) { many_logs(sample, false); });
  add("journal/bare", bare_journal);
});

}  // namespace
