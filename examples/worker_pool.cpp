// Eight threads work on the jobs of one queue. The program may be killed at any time.
//
//   seq 1000 | queue jobs produce
//   worker_pool jobs
#include <chrono>
#include <exception>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include <varve/varve.hpp>

using namespace std::chrono_literals;

namespace {

constexpr auto forever = std::chrono::milliseconds::max();

void handle(const varve::OwnedRecord& job) {
  std::cout << std::to_string(job.offset.value) + ' ' + job.value.value_or("") + '\n' << std::flush;
}

varve::Error work(varve::SharedReader& jobs) {
  for (;;) {
    const auto job = jobs.take(1h);
    if (!job.has_value()) return job.error();
    if (!*job) continue;
    handle(**job);
    if (const auto done = jobs.done((*job)->offset); !done) return done.error();
  }
}

}  // namespace

int main(int argc, char** argv) try {
  auto log = varve::Log::open(argc > 1 ? argv[1] : "jobs",
                              {.access = varve::Access::read_only, .open_timeout = forever})
                 .value();
  varve::SharedReader jobs(log.open_reader("worker").value());
  std::vector<std::jthread> workers(8);
  for (std::jthread& worker : workers)
    worker = std::jthread([&] {
      const varve::Error error = work(jobs);
      jobs.stop();  // the others finish their jobs, and then get Errc::closed
      if (error != varve::Errc::closed) std::cerr << "worker_pool: " + error.message() + '\n';
    });
  return 1;  // when all workers have ended, which only an error causes
} catch (const std::exception& error) {
  std::cerr << "worker_pool: " << error.what() << '\n';
  return 1;
}
