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
  bool inherits_secrets = false;  // VARVE_PASSWORD, and varve's other variables with a secret
};

// Whether a job is one line of text without its line break, as `varve produce` stores it.
bool is_line_of_text(std::string_view value);

// Returns the exit code, or 128 and the number of the signal. Until then it calls `meanwhile`, first after `interval`
// and then after the time that it returns. Fails if the command cannot be started.
Result<int> run_job_process(JobProcess job, std::chrono::milliseconds interval,
                            const std::function<std::chrono::milliseconds()>& meanwhile);

}  // namespace varve::cli
