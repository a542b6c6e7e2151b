// The tiered storage of `serve`.
#include <sys/stat.h>

#include <condition_variable>
#include <fstream>
#include <mutex>
#include <thread>

#include "component.hpp"
#include "server_log.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/tier/stores.hpp"

namespace varve::cli::serve {
namespace {

class TierComponent final : public Component {
 public:
  void declare(Settings& settings) override {
    settings.add_text("tier.url", url_)
        .add_flag("--tier", "URL",
                  "Keep the history of topics with remote.storage.enable at a file://, s3://, "
                  "gs:// or az:// URL");
    settings.add_bool("tier.restore", options_.restore)
        .add_flag("--tier-restore", "",
                  "Rebuild a lost broker's topics from --tier into an empty DIR");
    settings.add_bool("tier.force_restore", options_.force_restore)
        .add_flag("--tier-force-restore", "",
                  "With --tier-restore: do not check that the store's owner has stopped");
    settings.add_text("tier.endpoint", store_.endpoint);
    settings.add_text("tier.region", store_.region);
    settings.add_text("tier.account", store_.account);
    settings.add_text("tier.addressing_style", store_.addressing_style);
    settings.add_text("tier.server_side_encryption", store_.server_side_encryption);
    settings.add_text("tier.kms_key_id", store_.kms_key_id);
    settings.add_path("tier.ca_file", store_.ca_file);
    settings.add_bool("tier.instance_metadata", store_.instance_metadata);
    settings.add_count("tier.attempts", store_.retry.attempts, 1, 100);
    settings.add_duration("tier.connect_timeout", store_.connect_timeout);
    settings.add_duration("tier.stall_timeout", store_.stall_timeout);
    settings.add_size("tier.cache_bytes", options_.cache_bytes);
    settings.add_count("tier.upload_threads", options_.upload_threads);
    settings.add_count("tier.download_threads", options_.download_threads);
    settings.add_duration("tier.interval", options_.interval);
    settings.add_duration("tier.deletion_delay", options_.deletion_delay, {});
    settings.add_path("tier.metrics_file", metrics_file_);
  }

  Result<void> prepare(stream::BrokerOptions& options) override {
    if (url_.empty() && options_.restore)
      return Error(Errc::invalid_argument, "--tier-restore needs --tier URL");
    if (options_.force_restore && !options_.restore)
      return Error(Errc::invalid_argument, "--tier-force-restore needs --tier-restore");
    if (url_.empty()) return {};
    store_.create = !options_.restore;
    auto store = tier::open_store(url_, store_);
    if (!store)
      return detail::prefixed("tier.url: " + store.error().code().message() + ": ", store.error());
    options.tier = options_;
    options.tier.store = *std::move(store);
    return {};
  }

  Result<void> start(Runtime& runtime) override {
    if (url_.empty() || metrics_file_.empty()) return {};
    if (!write_metrics(runtime.broker))
      return Error(Errc::invalid_argument,
                   "tier.metrics_file: cannot write " + metrics_file_.string());
    writer_ = std::jthread([this, &broker = runtime.broker](const std::stop_token& stop) {
      std::mutex mutex;
      std::unique_lock lock(mutex);
      std::condition_variable_any never;
      while (
          !never.wait_for(lock, stop, 5 * options_.interval, [&] { return stop.stop_requested(); }))
        write_metrics(broker);  // a full disk leaves the old file
    });
    return {};
  }

  void stop() noexcept override { writer_ = std::jthread(); }

 private:
  // Replaces the file atomically, as a textfile collector requires.
  bool write_metrics(const stream::Broker& broker) const {
    const std::string temporary = metrics_file_.string() + ".new";
    std::ofstream file(temporary);
    file << stream::prometheus_text(broker.tier_metrics());
    file.close();
    std::error_code error;
    // The collector runs as another user. A file system without modes may refuse this.
    (void)::chmod(temporary.c_str(), 0644);
    if (file) std::filesystem::rename(temporary, metrics_file_, error);
    return file && !error;
  }

  std::string url_;
  tier::StoreOptions store_;
  stream::TierOptions options_;
  std::filesystem::path metrics_file_;
  std::jthread writer_;
};

}  // namespace

std::unique_ptr<Component> make_tier_component() { return std::make_unique<TierComponent>(); }

}  // namespace varve::cli::serve
