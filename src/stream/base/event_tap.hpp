// EventTap: a Logger through which the broker learns what the layers below it only log.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "varve/logger.hpp"

namespace varve::inline v0::stream {

class EventTap final : public Logger {
 public:
  // `see` gets at least all warnings and errors, under the rules of Logger::log, and may change
  // their level. They are then passed to `next`, which may be null.
  EventTap(std::shared_ptr<Logger> next, std::function<void(LogEvent&)> see)
      : next_(std::move(next)), see_(std::move(see)) {}

  LogLevel level() const noexcept override {
    return next_ ? std::min(next_->level(), LogLevel::warn) : LogLevel::warn;
  }
  void log(const LogEvent& event) override {
    LogEvent seen = event;
    see_(seen);
    if (next_ && seen.level >= next_->level()) next_->log(seen);
  }

 private:
  const std::shared_ptr<Logger> next_;
  const std::function<void(LogEvent&)> see_;
};

}  // namespace varve::inline v0::stream
