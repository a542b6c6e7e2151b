// DeadLetterCopier: appends a share group's failed records to its dead-letter topic.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/base/executor.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::stream {

// It works for one session, in the background and in one pass at a time. The coordinator finishes a
// record only after its copy is durable, so a failure can repeat a copy but cannot lose it.
//
// Create it with std::make_shared. Any thread; callbacks follow the rules of Service.
class DeadLetterCopier : public std::enable_shared_from_this<DeadLetterCopier> {
 public:
  DeadLetterCopier(Service& service, ShareSessionRef session)
      : service_(service), session_(std::move(session)) {}

  // From now on it writes to no other topic.
  void restrict_to(std::string topic);
  // Looks for dead letters, unless it has done so lately.
  void poll(const std::vector<ShareId>& partitions);
  // Looks for them at once, unless a pass has failed lately.
  void copy(const std::vector<ShareId>& partitions);
  void when_idle(Task done);

 private:
  class Pass;

  void start(std::unique_lock<std::mutex> lock);
  void leave_for_next_pass(const std::vector<ShareId>& partitions, const SharePosition& from);
  void on_pass_end(bool has_failed);

  Service& service_;
  const ShareSessionRef session_;

  std::mutex mutex_;
  std::optional<std::string> allowed_topic_;
  std::set<ShareId> wanted_;   // by the next pass
  SharePosition resume_at_{};  // where that pass begins
  bool is_running_ = false;
  Clock::time_point started_at_{};
  Clock::time_point poll_at_{};
  Clock::time_point retry_at_{};
  std::vector<Task> waiters_;
};

}  // namespace varve::inline v0::stream
