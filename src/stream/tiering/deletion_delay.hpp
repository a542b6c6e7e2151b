// TierOptions::deletion_delay: keeps a disk snapshot from deleting the objects of its stopped
// original, which it cannot tell from itself.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>

#include "stream/tiering/tier_context.hpp"
#include "stream/topic/metadata_format.hpp"

namespace varve::inline v0::stream {

inline std::string delayed_deletion_key(const std::string& subject) {
  return value_key("tier", "delayed/" + subject);
}

// How far the deletion of the objects of `subject` may go now: from `done` up to `wanted`. The
// subject is a partition's folder with offsets, or a topic's id with 0 and 1. A deletion that must
// wait is stored with its time, so that restarts do not postpone it. Blocks; one thread for each
// subject.
inline std::int64_t due_deletion(TierContext& context, const std::string& subject,
                                 std::int64_t done, std::int64_t wanted) {
  const Millis delay = context.broker.options.tier.deletion_delay;
  if (wanted <= done || Clock::now() - context.started >= delay) return wanted;
  const std::string key = delayed_deletion_key(subject);
  const std::int64_t now_ms = context.broker.expiry_time().time_since_epoch().count();
  if (const auto stored = context.metadata->get(key)) {
    WireReader in = WireReader::versioned(*stored);
    const std::int64_t since_ms = in.i64();
    const std::int64_t bound = in.i64();
    if (in.done() && bound > done)
      return since_ms <= now_ms - delay.count() ? std::min(bound, wanted) : done;
  }
  // After a failure the next call tries again, and the broker's own age ends the wait anyway.
  if (context.metadata->write({{key, WireWriter::versioned().i64(now_ms).i64(wanted).take()}})) {
    context.broker.log(LogLevel::info, "tier_deletion_delayed",
                       {{"subject", subject}, {"delay_ms", std::int64_t{delay.count()}}});
  }
  return done;
}

}  // namespace varve::inline v0::stream
