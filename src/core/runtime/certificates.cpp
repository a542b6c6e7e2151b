#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>

#include "varve/detail/base/certificate_registry.hpp"
#include "varve/detail/base/prometheus_text.hpp"

namespace varve::inline v0 {
namespace detail {
namespace {

std::atomic<unsigned> certificate_reloads{0};

struct CertificateRegistry {
  std::mutex mutex{};
  std::map<const void*, std::vector<CertificateStatus>> by_owner{};
};

// Never destroyed, because a server may still run while the process exits.
CertificateRegistry& certificate_registry() {
  static auto* const registry = new CertificateRegistry;
  return *registry;
}

}  // namespace
}  // namespace detail

void detail::publish_certificates(const void* owner, std::vector<CertificateStatus> files) {
  const std::lock_guard lock(certificate_registry().mutex);
  certificate_registry().by_owner[owner] = std::move(files);
}

void detail::withdraw_certificates(const void* owner) noexcept {
  const std::lock_guard lock(certificate_registry().mutex);
  certificate_registry().by_owner.erase(owner);
}

bool detail::is_own_certificate(const std::filesystem::path& file) {
  const std::lock_guard lock(certificate_registry().mutex);
  return std::ranges::any_of(certificate_registry().by_owner, [&](const auto& one) {
    return !one.second.empty() && one.second.front().file == file;
  });
}

unsigned detail::certificate_reload_requests() noexcept { return certificate_reloads; }

void reload_certificates() noexcept { ++detail::certificate_reloads; }

std::vector<CertificateStatus> certificate_status() {
  std::vector<CertificateStatus> all;
  const std::lock_guard lock(detail::certificate_registry().mutex);
  for (const auto& [owner, files] : detail::certificate_registry().by_owner) {
    for (const CertificateStatus& one : files) {
      auto at = std::ranges::lower_bound(all, one.file, {}, &CertificateStatus::file);
      if (at == all.end() || at->file != one.file) at = all.insert(at, one);
      at->expiry = std::min(at->expiry, one.expiry);
      at->expiring = at->expiring || one.expiring;
      at->reload_failing = at->reload_failing || one.reload_failing;
    }
  }
  return all;
}

std::string certificate_metrics() {
  const std::vector<CertificateStatus> all = certificate_status();
  detail::PrometheusText page;
  const auto gauge = [&](std::string_view name, std::string_view help, const auto& value_of) {
    page.head(name, help, "gauge");
    for (const CertificateStatus& one : all)
      page.sample(name, "", detail::prometheus_label("file", one.file.native()),
                  static_cast<std::int64_t>(value_of(one)));
  };
  gauge("tls_certificate_expiry_timestamp_seconds",
        "When the first certificate in use from the file expires",
        [](const CertificateStatus& one) { return one.expiry.time_since_epoch().count(); });
  gauge("tls_certificate_expiring", "1 if that certificate is due for renewal or has expired",
        [](const CertificateStatus& one) { return one.expiring; });
  gauge("tls_reload_failing", "1 if the TLS files are unusable and older content is in use",
        [](const CertificateStatus& one) { return one.reload_failing; });
  return page.take();
}

}  // namespace varve::inline v0
