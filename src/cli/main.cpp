// The varve command.
#include <csignal>
#include <exception>

#include "exit.hpp"
#include "program.hpp"

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);  // write() reports a closed pipe
  try {
    return varve::cli::varve_run_command(argc, argv);
  } catch (const std::exception& error) {  // out of memory, at worst
    varve::cli::complain(error.what());
    return static_cast<int>(varve::cli::Exit::error);
  }
}
