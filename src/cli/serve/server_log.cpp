#include "server_log.hpp"

#include <spdlog/logger.h>
#include <spdlog/sinks/stdout_sinks.h>

#include <variant>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "../terminal.hpp"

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

class ServerLogger final : public Logger {
 public:
  ServerLogger(LogFormat format, LogLevel level)
      : format_(format),
        level_(level),
        out_("varve", std::make_shared<spdlog::sinks::stderr_sink_mt>()) {
    out_.set_pattern(format == LogFormat::json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ",%v})"
                                               : "%Y-%m-%dT%H:%M:%S.%eZ %v",
                     spdlog::pattern_time_type::utc);
  }

  LogLevel level() const noexcept override { return level_; }
  // The level is part of the text, so that it has varve's names.
  void log(const LogEvent& event) override { out_.info("{}", format_event(format_, event)); }

 private:
  LogFormat format_;
  LogLevel level_;
  spdlog::logger out_;
};

}  // namespace

std::shared_ptr<Logger> make_server_logger(LogFormat format, LogLevel level) {
  return std::make_shared<ServerLogger>(format, level);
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
