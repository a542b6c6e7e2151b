// Sends a queue's dead letters back to the topics that they came from, as new jobs that only this
// queue gets.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "stream/admin/queue_status.hpp"

namespace varve::inline v0::stream {

// One bounded step. Repeat it while letters remain, with the `ends` of the first result, so that
// jobs that fail again meanwhile are not resent forever.
struct ResendStep {
  static constexpr std::int32_t letters_limit = 500;

  QueueDescription queue{};  // only its topics get records, whatever a letter's headers say
  std::int32_t letters_max = letters_limit;
  std::vector<std::int64_t> ends{};  // of the dead-letter topic, by partition; empty: as of now
  bool skips_refused = false;        // otherwise a letter that its topic refuses is an error
};

struct ResendResult {
  Status status{};  // the counts are also valid after an error
  std::int64_t resent = 0;
  std::int64_t skipped = 0;  // refused, or not the copy of a job of this queue
  std::int64_t remaining = 0;
  std::vector<std::int64_t> ends{};
};

// A letter is finished only after its job is durable, so a failure can repeat a job but cannot lose
// it. Concurrent steps take different letters. `done` is called as by Service, which must live until
// then.
VARVE_EXPORT void resend_dead_letters(Service& service, ResendStep step, Done<ResendResult> done);

}  // namespace varve::inline v0::stream
