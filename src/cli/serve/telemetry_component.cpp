// The metrics and traces of `serve`.
#include <memory>
#include <utility>

#include "component.hpp"
#include "varve/telemetry/monitor.hpp"

namespace varve::cli::serve {
namespace {

class TelemetryComponent final : public Component {
 public:
  void declare(Settings& settings) override {
    telemetry::TracingOptions& tracing = options_.tracing;
    settings.add_count("metrics.series_max", options_.metrics.series_max);
    settings.add_duration("metrics.timeout", options_.metrics.timeout);
    settings.add_text("tracing.endpoint", tracing.endpoint)
        .add_flag("--otlp", "URL", "Send traces of produce and consume to this OTLP/HTTP receiver");
    const auto set_header = [&tracing](const Value& value) {
      tracing.headers[value.name] = value.text.value_or("");
      return Result<void>();
    };
    settings.add(
        {"tracing.headers", set_header, [] { return nlohmann::json(); }, Setting::Shape::map, '-'});
    settings.add_path("tracing.ca_file", tracing.ca_file);
    settings.add_text("tracing.service_name", tracing.service_name);
    settings.add_count("tracing.sample_percent", tracing.sample_percent);
    settings.add_count("tracing.queue_spans_max", tracing.queue_spans_max, 0, 1U << 20);
    settings.add_duration("tracing.interval", tracing.interval);
    settings.add_duration("tracing.timeout", tracing.timeout);
    settings.add_duration("tracing.shutdown_timeout", tracing.shutdown_timeout, {});
  }

  Result<void> check(const Settings& settings,
                     const auth::ListenerSecurity& /*security*/) const override {
    for (const auto& [name, value] : options_.tracing.headers) {
      const auto checked = telemetry::TracingOptions{.headers = {{name, value}}}.check();
      if (checked) continue;
      // A malformed name may hold a secret, as in "Authorization: Basic c2VjcmV0=".
      const bool has_name = telemetry::TracingOptions{.headers = {{name, ""}}}.check().has_value();
      return Error(Errc::invalid_argument,
                   settings.describe(has_name ? "tracing.headers." + name : "tracing.headers") +
                       ": " + checked.error().context());
    }
    return settings.explain("", telemetry::check_options(options_));
  }

  Result<void> start(Runtime& runtime) override {
    auto monitor = telemetry::Monitor::start(runtime.broker, options_);
    if (!monitor) return monitor.error();
    monitor_ = *std::move(monitor);
    runtime.observer = monitor_;
    runtime.metrics = [shared = monitor_] { return shared->metrics(); };
    runtime.add_metrics = [shared = monitor_](std::function<std::string()> source) {
      shared->add_metrics(std::move(source));
    };
    return {};
  }

  void stop() noexcept override {
    if (monitor_) std::exchange(monitor_, nullptr)->stop();
  }

 private:
  telemetry::MonitorOptions options_;
  std::shared_ptr<telemetry::Monitor> monitor_;
};

}  // namespace

std::unique_ptr<Component> make_telemetry_component() {
  return std::make_unique<TelemetryComponent>();
}

}  // namespace varve::cli::serve
