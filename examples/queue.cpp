// A durable queue between two processes. Either may be killed at any time.
//
//   seq 1000 | queue jobs produce
//   queue jobs work
#include <chrono>
#include <exception>
#include <iostream>
#include <string>

#include <varve/varve.hpp>

using namespace std::chrono_literals;

namespace {

constexpr auto forever = std::chrono::milliseconds::max();

void produce(const char* path) {
  auto log = varve::Log::open(path, {.log_bytes_max = 1 << 20, .delete_consumed = true}).value();
  for (std::string job; std::getline(std::cin, job);) {
    const auto offset = log.append({.value = varve::bytes(job)}, {.room_timeout = forever}).value();
    std::cout << "stored " << offset << std::endl;
  }
}

void work(const char* path) {
  auto log =
      varve::Log::open(path, {.access = varve::Access::read_only, .open_timeout = forever}).value();
  varve::Reader worker = log.open_reader("worker").value();
  for (;;) {
    if (!worker.wait(1h).value()) continue;  // no job yet
    for (const varve::RecordView& job : worker)
      std::cout << job.offset << ' ' << varve::text(job.value.value()) << std::endl;
    worker.commit().value();  // also reports an error that has ended the loop
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::string role = argc == 3 ? argv[2] : "";
  if (role != "produce" && role != "work") {
    std::cerr << "usage: queue DIR produce|work\n";
    return 2;
  }
  (role == "produce" ? produce : work)(argv[1]);
  return 0;
} catch (const std::exception& error) {
  std::cerr << "queue: " << error.what() << '\n';
  return 1;
}
