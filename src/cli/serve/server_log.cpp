#include "server_log.hpp"

#include <spdlog/pattern_formatter.h>
#include <unistd.h>

#include <mutex>
#include <variant>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "../terminal.hpp"
#include "line_queue.hpp"

namespace varve::cli::serve {
namespace {

std::string json_literal(const LogValue& value) {
  const auto json = std::visit([](const auto& one) { return nlohmann::json(one); }, value);
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

// Text is quoted if it could be mistaken for more fields.
std::string text_literal(const LogValue& value) {
  const auto* const text = std::get_if<std::string_view>(&value);
  const bool is_plain = text != nullptr && !text->empty() &&
                        text->find_first_of(" \t\"=\\") == std::string_view::npos;
  return is_plain ? std::string(*text) : json_literal(value);
}

// Any thread.
class LineFormatter {
 public:
  explicit LineFormatter(LogFormat format)
      : format_(format),
        pattern_(format == LogFormat::json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ",%v})"
                                           : "%Y-%m-%dT%H:%M:%S.%eZ %v",
                 spdlog::pattern_time_type::utc) {}

  // The level is part of the text, so that it has varve's names.
  std::string line_of(const LogEvent& event) {
    const std::string fields = format_event(format_, event);
    spdlog::memory_buf_t line;
    const std::lock_guard lock(mutex_);
    pattern_.format({"", spdlog::level::info, fields}, line);
    return {line.data(), line.size()};
  }

 private:
  const LogFormat format_;
  std::mutex mutex_;
  spdlog::pattern_formatter pattern_;
};

class QueuedLogger final : public ServerLogger {
 public:
  QueuedLogger(LogFormat format, LogLevel level)
      : level_(level),
        formatter_(std::make_shared<LineFormatter>(format)),
        lines_(STDERR_FILENO, queue_bytes, [formatter = formatter_](std::uint64_t count) {
          const LogField fields[] = {{"count", static_cast<std::int64_t>(count)}};
          return formatter->line_of({LogLevel::warn, "log_lines_dropped", fields});
        }) {}

  LogLevel level() const noexcept override { return level_; }
  void log(const LogEvent& event) override { lines_.push(formatter_->line_of(event)); }
  bool flush() override { return lines_.flush(std::chrono::seconds(2)); }
  std::string metrics() const override {
    return fmt::format(
        "# HELP {0} Log lines that standard error did not accept\n# TYPE {0} counter\n{0} {1}\n",
        "varve_server_log_lines_dropped_total", lines_.dropped());
  }

 private:
  static constexpr std::size_t queue_bytes = std::size_t{1} << 20;

  const LogLevel level_;
  const std::shared_ptr<LineFormatter> formatter_;
  LineQueue lines_;
};

}  // namespace

std::shared_ptr<ServerLogger> make_server_logger(LogFormat format, LogLevel level) {
  return std::make_shared<QueuedLogger>(format, level);
}

std::string format_event(LogFormat format, const LogEvent& event) {
  const bool json = format == LogFormat::json;
  std::string line = json ? fmt::format(R"("level":"{}","event":{})", to_text(event.level),
                                        json_literal(event.name))
                          : fmt::format("{:5} {}", to_text(event.level), event.name);
  for (const LogField& field : event.fields)
    line += json ? fmt::format(",{}:{}", json_literal(field.name), json_literal(field.value))
                 : fmt::format(" {}={}", field.name, text_literal(field.value));
  std::string visible;  // fields hold text from clients
  append_visible(visible, line);
  return visible;
}

}  // namespace varve::cli::serve
