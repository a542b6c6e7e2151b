// The coordinator's errors, as the routes of groups report them.
#pragma once

#include <string>

#include <fmt/format.h>

#include "http/failure.hpp"
#include "stream/api/groups.hpp"

namespace varve::inline v0::http {

inline Failure unknown_group(const std::string& group) {
  return {404, "unknown_group", fmt::format("the group {} does not exist", in_quotes(group))};
}

inline void require_group_ok(stream::Errc code, const std::string& group) {
  if (code == stream::Errc::group_id_not_found) throw unknown_group(group);
  if (code == stream::Errc::unknown_member_id || code == stream::Errc::illegal_generation ||
      code == stream::Errc::rebalance_in_progress || code == stream::Errc::non_empty_group)
    throw Failure(409, "non_empty_group",
                  fmt::format("the group {} has members; stop them first", in_quotes(group)));
  if (code == stream::Errc::group_subscribed_to_topic)
    throw Failure(409, "group_in_use",
                  fmt::format("the group {} is a queue, or records which dead letters were resent; "
                              "delete the queue first",
                              in_quotes(group)));
  require_ok({code, code == stream::Errc::policy_violation ? stream::group_limit_advice : ""});
}

}  // namespace varve::inline v0::http
