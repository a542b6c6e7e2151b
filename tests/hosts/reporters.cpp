// usage: reporters glog|abseil restore|leave
//
// Installs a crash reporter after the first append, reads a truncated segment, and then faults in a
// mapping of its own. It prints what it has survived.
#include <absl/debugging/failure_signal_handler.h>
#include <fcntl.h>
#include <glog/logging.h>
#include <sys/mman.h>

#include <filesystem>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "varve/embedding.hpp"
#include "varve/log.hpp"

namespace {

struct Warnings final : varve::Logger {
  varve::LogLevel level() const noexcept override { return varve::LogLevel::warn; }
  void log(const varve::LogEvent& event) override {
    // That one depends on the machine.
    if (event.name != "unsafe_file_system") std::cout << event.name << std::endl;
  }
};

void install(const std::string& reporter) {
  if (reporter == "glog") return google::InstallFailureSignalHandler();
  absl::FailureSignalHandlerOptions options;
  options.call_previous_handler = true;
  absl::InstallFailureSignalHandler(options);
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> arguments(argv, argv + argc);
  varve::Log log = varve::Log::open("log", {.background = varve::Background::manual,
                                            .logger = std::make_shared<Warnings>()})
                       .value();
  for (int i = 0; i < 100; ++i) log.append({.value = varve::bytes("record")}).value();
  // Pages that were read before are accessed without a check.
  varve::Reader reader = log.reader({0});
  reader.advance();
  install(arguments.at(1));
  if (arguments.at(2) == "restore") varve::restore_sigbus_handler().value();
  log.tick().value();

  std::filesystem::resize_file("log" / std::filesystem::path(log.segments().front().file), 0);
  while (reader.advance()) continue;
  if (!reader.status()) std::cout << "the read failed" << std::endl;

  const int empty = ::open("empty", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  return *static_cast<volatile char*>(::mmap(nullptr, 1, PROT_READ, MAP_SHARED, empty, 0));
} catch (const std::exception& error) {
  std::cout << error.what() << std::endl;
  return 1;
}
