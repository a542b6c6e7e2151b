#include "job_process.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <future>
#include <system_error>

#include <fmt/format.h>

#include "report.hpp"

namespace varve::cli {
namespace {

std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  pointers.reserve(words.size() + 1);
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

// The portable command's launcher lists, as :NAME:, the variables that it has set for varve alone.
std::vector<std::string> inherited_variables() {
  std::vector<std::string> variables;
  std::string added;
  for (char* const* one = environ; *one != nullptr; ++one) {
    const std::string_view entry = *one;
    if (entry.starts_with("PORTABLE_VARVE_ADDED="))
      added = entry;
    else if (!entry.starts_with("VARVE_JOB_"))
      variables.emplace_back(entry);
  }
  std::erase_if(variables, [&added](const std::string& entry) {
    return added.find(fmt::format(":{}:", entry.substr(0, entry.find('=')))) != std::string::npos;
  });
  return variables;
}

// `entry` is NAME=VALUE. A worker may share its environment with `varve serve` or `varve user`.
bool holds_secret(std::string_view entry) {
  constexpr std::string_view starts[] = {
      "VARVE_PASSWORD=", "VARVE_NEW_PASSWORD=", "VARVE_AUTH_ADMIN_PASSWORD=", "VARVE_AUTH_USERS_",
      "VARVE_TRACING_HEADERS_"};
  return std::ranges::any_of(starts, [entry](auto start) { return entry.starts_with(start); });
}

// Returns an errno.
int spawn_job(JobProcess& job, int input, pid_t& process) {
  std::vector<std::string> variables = inherited_variables();
  if (!job.inherits_secrets) std::erase_if(variables, holds_secret);
  for (const auto& [name, value] : job.variables)
    variables.push_back(fmt::format("{}={}", name, value));
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
  // This process ignores SIGPIPE, and a child would inherit that.
  sigset_t restored;
  sigemptyset(&restored);
  sigaddset(&restored, SIGPIPE);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigdefault(&attributes, &restored);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
  const int error = ::posix_spawnp(&process, job.command.front().c_str(), &actions, &attributes,
                                   pointers_to(job.command).data(), pointers_to(variables).data());
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&actions);
  return error;
}

// The command need not read its input.
int feed_and_wait(pid_t process, int pipe, std::string_view input) {
  while (!input.empty()) {
    const ssize_t written = ::write(pipe, input.data(), input.size());
    if (written < 0 && errno != EINTR) break;
    if (written > 0) input.remove_prefix(static_cast<std::size_t>(written));
  }
  ::close(pipe);
  int status = 0;
  while (::waitpid(process, &status, 0) < 0)
    if (errno != EINTR) return 255;
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace

bool is_line_of_text(std::string_view value) {
  const auto is_control = [](unsigned char c) {
    return c < ' ' && c != '\t' && c != '\r' && c != '\x1b';
  };
  return std::ranges::none_of(value, is_control) && json_of(value).is_string();
}

Result<int> run_job_process(JobProcess job, std::chrono::milliseconds interval,
                            const std::function<std::chrono::milliseconds()>& meanwhile) {
  const auto failure = [&](int error) {
    return broker_error(fmt::format("cannot run '{}': {}", job.command.front(),
                                    std::generic_category().message(error)));
  };
  std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, the exit code is lost
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return failure(errno);
  pid_t process = 0;
  const int error = spawn_job(job, ends[0], process);
  ::close(ends[0]);
  if (error != 0) {
    ::close(ends[1]);
    return failure(error);
  }
  std::future<int> code =
      std::async(std::launch::async, feed_and_wait, process, ends[1], job.input);
  while (code.wait_for(interval) != std::future_status::ready) interval = meanwhile();
  return code.get();
}

}  // namespace varve::cli
