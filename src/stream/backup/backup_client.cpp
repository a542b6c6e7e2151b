#include "stream/backup/backup_client.hpp"

#include <algorithm>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/pacer.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::span<const BackupStep> steps_from(std::span<const BackupStep> steps, std::size_t first) {
  return steps.subspan(first, std::min(backup_steps_max, steps.size() - first));
}

// Damage and a full disk need an operator.
bool is_worth_repeating(const BackupReply& reply) {
  const Errc code = reply.status.code;
  return code == Errc::broker_not_available || (is_retriable(code) && code != Errc::storage_error);
}

Result<BackupAnswer> answer_to(const BackupStep& step, const BackupReply& reply) {
  if (!reply.status.ok()) {
    const TopicPartition& id = step.partition.id;
    if (id.topic.empty()) return reply.status.error();
    return Error(reply.status.code, fmt::format("partition {} of '{}': {}", id.partition, id.topic,
                                                reply.status.message));
  }
  auto answer = decode_backup<BackupAnswer>(reply.answer);
  if (!answer || (step.action == BackupAction::hold && answer->partitions.size() != 1))
    return malformed_backup_message().error();
  return *std::move(answer);
}

}  // namespace

BackupClient::BackupClient(const BackupChannel& channel, const BackupOptions& options)
    : channel_(channel), options_(options), id_(detail::random_bits(nullptr)) {}

BackupClient::~BackupClient() {
  (void)detail::guarded([this] { release_all(); });
}

Result<void> BackupClient::connect() {
  VARVE_TRY_ASSIGN(const BackupResponse response, exchange({}));
  std::error_code differs;
  if (options_.directory.empty() ||
      std::filesystem::equivalent(options_.directory, response.directory, differs))
    return {};
  return Error(varve::Errc::invalid_argument,
               fmt::format("the broker that responds runs in {}, not in {}; check its address, or "
                           "leave out the directory",
                           response.directory, options_.directory.string()));
}

Result<BackupResponse> BackupClient::exchange(std::span<const BackupStep> steps) {
  BackupRequest request{{steps.begin(), steps.end()}};
  for (BackupStep& step : request.steps) {
    step.backup = id_;
    step.attempt = attempt_;
  }
  VARVE_TRY_ASSIGN(const std::string encoded, channel_(encode_backup(std::move(request))));
  auto response = decode_backup<BackupResponse>(encoded);
  if (!response || response->replies.size() != steps.size())
    return malformed_backup_message().error();
  return *std::move(response);
}

Result<BackupResponse> BackupClient::exchange_with_retries(std::span<const BackupStep> steps) {
  const Clock::time_point began = Clock::now();
  for (Millis delay(1);; delay = std::min(2 * delay, Millis(200))) {
    VARVE_TRY(keep_alive());
    auto response = exchange(steps);
    const bool repeats = response ? std::ranges::any_of(response->replies, is_worth_repeating)
                                  : is_retriable(response.error());
    if (!repeats || std::chrono::floor<Millis>(Clock::now() - began) >= options_.retry_time)
      return response;
    std::this_thread::sleep_for(delay);
    rested_ = Clock::now();  // waiting for a node is no work
  }
}

Result<std::vector<Result<BackupAnswer>>> BackupClient::ask_all(
    const std::vector<BackupStep>& steps) {
  for (const BackupStep& step : steps)
    held_[step.partition.id] |=
        step.action == BackupAction::hold || step.partition.id.topic.empty();
  std::vector<Result<BackupAnswer>> answers;
  while (answers.size() < steps.size()) {
    VARVE_TRY_ASSIGN(const auto response, exchange_with_retries(steps_from(steps, answers.size())));
    for (const BackupReply& reply : response.replies)
      answers.push_back(answer_to(steps[answers.size()], reply));
  }
  return answers;
}

Result<BackupAnswer> BackupClient::ask(const BackupStep& step) {
  VARVE_TRY_ASSIGN(auto answers, ask_all({step}));
  return std::move(answers.front());
}

Result<void> BackupClient::keep_alive() {
  if (options_.is_cancelled && options_.is_cancelled())
    return Error(std::make_error_code(std::errc::operation_canceled), "the backup was stopped");
  renew_if_due();
  return {};
}

// With a small time_percent, one rest can be longer than the lease.
void BackupClient::rest() {
  const detail::Pacer pacer(options_.time_percent);
  const Clock::time_point until = Clock::now() + pacer.rest_after(Clock::now() - rested_);
  while (Clock::now() < until && keep_alive())
    std::this_thread::sleep_for(std::min<Clock::duration>(until - Clock::now(), Millis(200)));
  rested_ = Clock::now();
}

void BackupClient::report_progress(std::uint64_t done, std::uint64_t total) {
  const Clock::time_point called = Clock::now();
  if (options_.progress) options_.progress(done, total);
  rested_ += Clock::now() - called;  // the application's time is no work
}

void BackupClient::tell_holders(BackupAction action) {
  std::vector<BackupStep> steps;
  steps.reserve(held_.size());
  for (const auto& [id, renews] : held_)
    if (renews || action == BackupAction::release) steps.push_back({action, {id}});
  for (std::size_t first = 0; first < steps.size(); first += backup_steps_max)
    if (!exchange(steps_from(steps, first))) return;
}

void BackupClient::renew_if_due() {
  if (Clock::now() - renewed_ < backup_lease / 6) return;
  tell_holders(BackupAction::renew);
  renewed_ = Clock::now();
}

void BackupClient::release(const TopicPartition& partition) {
  const BackupStep step{BackupAction::release, {partition}};
  if (exchange({&step, 1})) held_.erase(partition);
}

void BackupClient::release_all() {
  tell_holders(BackupAction::release);
  held_.clear();
}

}  // namespace varve::inline v0::stream
