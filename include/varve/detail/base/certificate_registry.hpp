// The state behind varve/certificates.hpp. It is in the core because each module that uses TLS has
// its own copy of src/net. Thread-safe.
#pragma once

#include <filesystem>
#include <vector>

#include "varve/certificates.hpp"

namespace varve::inline v0::detail {

// Replaces what `owner` has published before. The first file is its own certificate.
VARVE_EXPORT void publish_certificates(const void* owner, std::vector<CertificateStatus> files);
VARVE_EXPORT void withdraw_certificates(const void* owner) noexcept;

// Whether `file` is the own certificate of any owner, and not only a list of authorities.
VARVE_EXPORT bool is_own_certificate(const std::filesystem::path& file);

// Changes with each call of reload_certificates().
VARVE_EXPORT unsigned certificate_reload_requests() noexcept;

}  // namespace varve::inline v0::detail
