// The TLS certificates that the servers and Raft nodes of this process use. Each of them reloads its
// files when they change; see docs/operations/security.md.
#pragma once

#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

#include "varve/export.hpp"

namespace varve::inline v0 {

// What is in use from one Tls::certificate or Tls::authority.
struct CertificateStatus {
  std::filesystem::path file{};       // absolute
  std::chrono::sys_seconds expiry{};  // of its certificate that expires first
  // That certificate has less than 30 days and less than a fifth of its lifetime left, or none.
  bool expiring = false;
  // This file or one that is loaded with it is now unusable, so older content is in use.
  bool reload_failing = false;
};

// One entry for each file, ordered by path. If servers differ, it has the worst of their states.
// Thread-safe; reads no file.
VARVE_EXPORT std::vector<CertificateStatus> certificate_status();

// The same in Prometheus's text format, for telemetry::Monitor::add_metrics().
VARVE_EXPORT std::string certificate_metrics();

// Makes every server and node load its files within a second, changed or not, and log the result.
// Does not wait. May be called from any thread, and from a signal handler.
VARVE_EXPORT void reload_certificates() noexcept;

}  // namespace varve::inline v0
