#include "varve/telemetry/monitor.hpp"

#include <atomic>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "options/checks.hpp"
#include "stream/health/diagnosis.hpp"
#include "telemetry/broker_metrics.hpp"
#include "telemetry/request_metrics.hpp"
#include "telemetry/tracer.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::telemetry {
namespace {

// A successful consume request without a topic is an idle consumer's poll, which returned nothing.
bool is_worth_tracing(const stream::CompletedRequest& request) noexcept {
  if (request.kind != RequestKind::consume) return request.kind == RequestKind::produce;
  return !request.topic.empty() || !request.error.empty() || !request.traceparent.empty();
}

// Empty until a node has joined its cluster.
std::string instance_id_of(const stream::Catalog& catalog) {
  const auto cluster = catalog.cluster();
  std::string id = catalog.cluster_id();
  if (!cluster || id.empty()) return id;
  return cluster->self < 0 ? std::string() : id + "/" + std::to_string(cluster->self);
}

class BrokerMonitor final : public Monitor {
 public:
  BrokerMonitor(std::weak_ptr<stream::Service> service, MetricsOptions options,
                std::unique_ptr<Tracer> tracer)
      : service_(std::move(service)), options_(options), tracer_(std::move(tracer)) {}
  ~BrokerMonitor() override { detail::dispose(tracer_); }

  void completed(const stream::CompletedRequest& request) noexcept override {
    detail::guarded([&] {
      requests_.add(request);
      if (!tracer_ || !is_worth_tracing(request)) return;
      if (!identified_) identify();
      tracer_->record(request);
    });
  }

  bool is_tracing() const noexcept override { return tracer_ != nullptr; }

  std::string metrics() const override {
    detail::PrometheusText text;
    if (const auto service = service_.lock(); service && !service->is_closed())
      write_broker_metrics(*service, options_, text);
    requests_.write(text);
    if (tracer_) tracer_->write(text);
    std::unique_lock lock(mutex_);
    const auto sources = sources_;
    lock.unlock();
    for (const auto& source : sources) text.append(source());
    return text.take();
  }

  void add_metrics(std::function<std::string()> source) override {
    const std::lock_guard lock(mutex_);
    if (source) sources_.push_back(std::move(source));
  }

  void stop() noexcept override {
    if (tracer_) tracer_->stop();
  }

 private:
  void identify() {
    const auto service = service_.lock();
    if (!service || service->is_closed()) return;
    std::string id = instance_id_of(service->catalog());
    if (id.empty()) return;
    tracer_->set_instance_id(std::move(id));
    identified_ = true;
  }

  // Weak, because a gateway may release the monitor on a thread of the broker.
  const std::weak_ptr<stream::Service> service_;
  const MetricsOptions options_;
  std::unique_ptr<Tracer> tracer_;  // null if tracing is off
  std::atomic<bool> identified_{false};
  RequestMetrics requests_;
  mutable std::mutex mutex_;
  std::vector<std::function<std::string()>> sources_;
};

}  // namespace

Result<void> check_options(const MonitorOptions& options) {
  if (options.metrics.timeout.count() <= 0 || options.metrics.timeout > std::chrono::hours(1))
    return Error(Errc::invalid_argument, "metrics.timeout must be from 1 ms to 1 hour");
  if (const auto checked = options.tracing.check(); !checked)
    return Error(Errc::invalid_argument, "tracing." + checked.error().context());
  return {};
}

Result<std::shared_ptr<Monitor>> Monitor::start(stream::Broker& broker, MonitorOptions options) {
  const auto& service = broker.service();
  if (!service) return Error(Errc::invalid_argument, "the broker was moved from");
  if (const auto valid = check_options(options); !valid) return valid.error();
  std::unique_ptr<Tracer> tracer;
  if (!options.tracing.endpoint.empty()) {
    tracer = std::make_unique<Tracer>(std::move(options.tracing),
                                      options.logger ? options.logger : service->options().logger);
    if (const auto started = tracer->start(); !started) return started.error();
  }
  stream::watch_findings(*service);
  return std::shared_ptr<Monitor>(
      std::make_shared<BrokerMonitor>(service, options.metrics, std::move(tracer)));
}

}  // namespace varve::inline v0::telemetry
