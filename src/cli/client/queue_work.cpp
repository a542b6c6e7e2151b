// varve queue work: runs a command for each job.
#include <algorithm>
#include <random>

#include <fmt/format.h>

#include "cli/parse.hpp"
#include "cli/words.hpp"
#include "commands.hpp"
#include "job_process.hpp"
#include "queue_client.hpp"

namespace varve::cli {
namespace {

struct WorkRequest {
  std::string name{};
  std::vector<std::string> command{};
  std::uint64_t max = UINT64_MAX;
  bool follow = false;
  bool newline = false;
  bool raw = false;
  bool keep_password = false;
};

// Of the topics that the worker may see; -1 if unknown.
std::int64_t count_uncopied(const QueueClient::Queue& queue) {
  std::int64_t sum = 0;
  for (const auto& partition : queue.partitions) {
    if (partition.uncopied < 0) return -1;
    sum += partition.uncopied;
  }
  return sum;
}

class QueueWorker {
 public:
  QueueWorker(const WorkRequest& request, const Connection& connection)
      : request_(request), client_(connection), member_{.name = request.name} {
    std::random_device random;
    member_.member = fmt::format("{:08x}{:08x}", random(), random());
  }

  Exit run() {
    const auto queue = client_.describe(request_.name);
    if (!queue) return fail_request(queue.error());
    member_.topics = queue->topics;
    if (member_.topics.empty())
      return fail_request(broker_error(
          what() + ": it has no topic that you may see; see 'varve queue create --help'"));
    client_.learn_nodes();
    const StopSignals stop;
    const Result<void> worked = work(stop);
    static_cast<void>(client_.ask_once(step(Step::leave)));  // otherwise the member expires
    if (!worked) return fail_request(worked.error());
    if (stop.requested()) stop.die_of_it();
    return Exit::ok;
  }

 private:
  using Step = wire::VarveWorkRequest::Step;
  using Job = wire::VarveWorkResponse::Job;
  using Steady = std::chrono::steady_clock;
  static constexpr int exit_reject = 65;  // EX_DATAERR

  std::string what() const { return fmt::format("cannot work on queue '{}'", request_.name); }
  wire::VarveWorkRequest step(Step kind, const wire::JobLocation& job = {}) const {
    wire::VarveWorkRequest request = member_;
    request.step = kind;
    request.job = job;
    return request;
  }

  // With --follow, an outage is only reported.
  Result<void> tolerate(const Result<wire::VarveWorkResponse>& response) {
    Result<void> outcome = check_queue_response(response, what());
    const bool was_failing = std::exchange(is_failing_, !outcome);
    if (outcome || !request_.follow || (response && !is_passing(response->error))) return outcome;
    if (!was_failing)
      complain(
          fmt::format("warning: {}; trying again until interrupted", outcome.error().context()));
    return {};
  }

  Result<void> work(const StopSignals& stop) {
    const auto wait = std::min(client_.connection().timeout / 2,
                               std::chrono::milliseconds(request_.follow ? 1000 : 200));
    member_.wait_ms = static_cast<std::int32_t>(wait.count());
    for (std::uint64_t count = 0; count < request_.max && !stop.requested();) {
      const auto taken = client_.ask(step(Step::take));
      VARVE_CLI_TRY(tolerate(taken));
      if (taken && taken->job) {
        ++count;
        VARVE_CLI_TRY(run_job(*taken->job, std::chrono::milliseconds(taken->renew_ms), stop));
      } else if (!request_.follow) {
        const Result<bool> drained = is_drained();
        if (!drained.has_value()) return drained.error();
        if (*drained) break;
      }
    }
    return {};
  }

  // Fails if only dead letters remain, and none of them has been copied for --timeout.
  Result<bool> is_drained() {
    const auto queue = client_.describe(request_.name);
    if (!queue) return queue.error();
    if (queue->lag == 0) return true;
    const std::int64_t uncopied = count_uncopied(*queue);
    if (uncopied < 0 && !std::exchange(has_warned_, true))
      complain(
          "warning: the broker cannot tell why jobs are unfinished; if this lasts, see 'varve "
          "health'");
    const std::int64_t stuck = queue->lag == uncopied ? uncopied : -1;
    if (std::exchange(uncopied_, stuck) != stuck || stuck < 0) progress_at_ = Steady::now();
    if (Steady::now() - progress_at_ <= client_.connection().timeout) return false;
    return broker_error(fmt::format("{}: {} cannot be copied; see 'varve health'", what(),
                                    counted(static_cast<std::uint64_t>(stuck), "dead letter")));
  }

  JobProcess process_for(const Job& job, std::string_view input) const {
    constexpr std::size_t key_bytes_max = 32u << 10;
    JobProcess process{request_.command,
                       input,
                       {{"VARVE_JOB_TOPIC", job.topic},
                        {"VARVE_JOB_PARTITION", std::to_string(job.at.partition)},
                        {"VARVE_JOB_OFFSET", std::to_string(job.at.offset)},
                        {"VARVE_JOB_DELIVERY", std::to_string(job.deliveries)}},
                       request_.keep_password};
    const std::string& key = job.key.data;
    if (job.has_key && key.size() <= key_bytes_max && key.find('\0') == std::string::npos)
      process.variables["VARVE_JOB_KEY"] = key;
    return process;
  }

  // Returns when to renew next. The acknowledgement reports a lock that was lost.
  std::chrono::milliseconds renew(const Job& job, std::chrono::milliseconds interval) {
    const auto renewed = client_.ask_once(step(Step::renew, job.at));
    if (renewed && !is_passing(renewed->error)) return interval;
    return std::min(interval, std::chrono::milliseconds(500));
  }

  // The lock outlasts a restart of the broker, so with --follow the verdict waits for that.
  Result<wire::VarveWorkResponse> settle(Step verdict, const Job& job, const StopSignals& stop) {
    for (;;) {
      auto settled = client_.ask(step(verdict, job.at));
      const bool is_answered = settled && !is_passing(settled->error);
      if (is_answered || !request_.follow || stop.requested()) return settled;
      VARVE_CLI_TRY(tolerate(settled));
    }
  }

  void report_end(const std::string& name, const Job& job, Step verdict) const {
    const bool is_last = job.deliveries >= job.deliveries_max.value_or(INT32_MAX);
    const bool has_failed = verdict == Step::reject || (verdict == Step::release && is_last);
    if (!has_failed || !job.has_dead_letters.has_value()) return;
    complain(name + (*job.has_dead_letters
                         ? " is not retried, and becomes a dead letter"
                         : " is dropped, because the queue has no dead-letter topic"));
  }

  Result<void> run_job(const Job& job, std::chrono::milliseconds renewal, const StopSignals& stop) {
    const std::string name =
        fmt::format("the job at offset {} of {}-{}", job.at.offset, job.topic, job.at.partition);
    std::string input = job.value.data;
    if (request_.newline ? !input.ends_with('\n') : !request_.raw && is_line_of_text(input))
      input += '\n';
    const auto keep_lock = [&] { return renew(job, renewal); };
    const Result<int> code = stop.requested()
                                 ? Result<int>(-1)
                                 : run_job_process(process_for(job, input), renewal, keep_lock);
    // Neither an interruption nor a wrong command uses up the deliveries of a job.
    Step verdict = Step::undo;
    if (code.has_value() && *code == 0) {
      verdict = Step::accept;
    } else if (code.has_value() && !stop.requested()) {
      verdict = *code == exit_reject ? Step::reject : Step::release;
      complain(fmt::format("{} {} with exit code {} in delivery {}", name,
                           verdict == Step::reject ? "was rejected" : "failed", *code,
                           job.deliveries));
    }
    const auto settled = settle(verdict, job, stop);
    if (!code.has_value()) return code.error();
    if (settled && settled->error == wire::Code::none) report_end(name, job, verdict);
    if (!settled || settled->error != wire::Code::invalid_record_state) return tolerate(settled);
    complain(fmt::format("warning: the lock of {} has ended, so it may run again", name));
    return {};
  }

  const WorkRequest& request_;
  QueueClient client_;
  wire::VarveWorkRequest member_;
  bool is_failing_ = false;
  bool has_warned_ = false;
  std::int64_t uncopied_ = -1;
  Steady::time_point progress_at_;
};

}  // namespace

void add_queue_work_command(Command& queue) {
  Command& work = queue.add_command("work", "Run a command for each job, until no job is left");
  auto& request = work.state<WorkRequest>();
  work.synopsis("QUEUE [OPTIONS] -- COMMAND...");
  work.argument("QUEUE", request.name, "Name of the queue");
  work.command_argument("COMMAND", request.command,
                        "The command, and all words after it as its arguments");
  work.option("--max", "N", request.max, count_between(1, UINT64_MAX), "Stop after N deliveries");
  work.flag("-f,--follow", request.follow, "Wait for new jobs, until interrupted");
  const Flag newline =
      work.flag("--newline", request.newline,
                "End every job with a line break. By default only one line of text gets one");
  work.flag("--raw", request.raw, "Add no line break to any job").excludes(newline);
  work.flag("--keep-password", request.keep_password,
            "Let the command inherit VARVE_PASSWORD and varve's other secret variables");
  work.footer(
      "The command reads the job's value from standard input. Exit code 0 finishes the job, 65 "
      "rejects it for good, and any other has it retried.");
  on_connection(work, [&request](const Connection& connection) {
    return QueueWorker(request, connection).run();
  });
}

}  // namespace varve::cli
