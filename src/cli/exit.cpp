#include "exit.hpp"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "json.hpp"
#include "terminal.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::cli {
namespace {

std::string_view next_step(const Error& error) {
  if (error == Errc::corrupt)
    return "; run 'varve verify' on the log to list the damage, then restore a backup or run "
           "'varve salvage'";
  if (error == Errc::locked) return "; stop the process that is writing, then try again";
  if (error == Errc::no_space) return "; free disk space or run 'varve trim', then try again";
  if (error == Errc::not_a_log || error.code() == std::errc::no_such_file_or_directory)
    return "; check the path";
  if (error.code() == std::errc::directory_not_empty) return "; choose a new or empty directory";
  // A service's refusal has the same code as a file's.
  if (error.code() == std::errc::permission_denied &&
      detail::cause_of(error) == detail::Cause::unspecified)
    return "; check the owner and mode of the files, or run as their owner";
  return {};
}

}  // namespace

void complain(std::string_view message) {
  std::string line = "varve: ";
  if (is_terminal(STDERR_FILENO))
    append_visible(line, message);
  else
    line += message;
  line += '\n';
  std::fwrite(line.data(), 1, line.size(), stderr);  // unbuffered, so in one piece
}

Exit exit_for(const Error& error) {
  if (error == Errc::corrupt) return Exit::corrupt;
  if (error == Errc::locked) return Exit::locked;
  if (error == Errc::invalid_argument) return Exit::usage;
  return Exit::error;
}

std::string explain(const Error& error) {
  std::string message = error.message();
  // The library may have named the remedy already.
  if (!detail::has_advice(error)) message += next_step(error);
  return message;
}

Exit fail(const Error& error) {
  complain(explain(error));
  return exit_for(error);
}

Exit fail_to_free(const Error& error) {
  if (error != Errc::no_space || detail::has_advice(error)) return fail(error);
  return fail(detail::advised(error, "; delete or move another file on that disk, then try again"));
}

Exit fail_if_lost(const RecoveryReport& report) {
  Exit exit = Exit::ok;
  for (const Damage& one : report.lost) exit = fail({Errc::corrupt, to_text(one)});
  return exit;
}

void complain_of_torn(const RecoveryReport& report) {
  for (const Damage& torn : report.torn)
    complain("dropped an unfinished write left by a crash: " + to_text(torn));
}

Exit worse(Exit a, Exit b) { return std::max(a, b); }

}  // namespace varve::cli
