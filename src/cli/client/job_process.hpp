// Runs the command of varve queue work for one job.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "varve/result.hpp"

namespace varve::cli {

struct JobProcess {
  std::vector<std::string> command{};  // its first word is searched in PATH
  std::string_view input{};
  std::map<std::string, std::string> variables{};  // they replace all that start with VARVE_JOB_
};

// Returns the exit code, or 128 and the number of the signal. Calls `meanwhile` at each `interval`
// until then. Fails if the command cannot be started.
Result<int> run_job_process(JobProcess job, std::chrono::milliseconds interval,
                            const std::function<void()>& meanwhile);

}  // namespace varve::cli
