#include "tier/store/aws_signature.hpp"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

using Sha256 = std::array<unsigned char, 32>;

Error no_sha256() { return failure(std::errc::not_supported, "OpenSSL cannot compute SHA-256"); }

Result<Sha256> keyed_digest(const auto& key, std::string_view message) {
  Sha256 digest{};
  if (HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
           reinterpret_cast<const unsigned char*>(message.data()), message.size(), digest.data(),
           nullptr) == nullptr)
    return no_sha256();
  return digest;
}

// Without the default port, which a proxy may remove.
std::string_view host_header(std::string_view origin) {
  const std::string_view standard = origin.starts_with("https:") ? ":443" : ":80";
  if (origin.ends_with(standard)) origin.remove_suffix(standard.size());
  return origin.substr(origin.find("//") + 2);
}

}  // namespace

Result<void> sign_for_s3(HttpRequest& request, const Credentials& credentials,
                         std::string_view region, std::time_t now) {
  // The signed Content-MD5 covers the body, so it is not hashed a second time.
  constexpr std::string_view payload = "UNSIGNED-PAYLOAD";
  const std::string_view url = request.url;
  const std::size_t path_at = url.find('/', url.find("//") + 2);
  const auto target = split_at(url.substr(path_at), '?');
  const std::string time = fmt::format("{:%Y%m%dT%H%M%S}Z", fmt::gmtime(now));
  request.headers["host"] = host_header(url.substr(0, path_at));
  request.headers["x-amz-content-sha256"] = payload;
  request.headers["x-amz-date"] = time;
  if (!credentials.session_token.empty())
    request.headers["x-amz-security-token"] = trimmed(credentials.session_token);

  std::string lines;
  std::string names;
  for (const auto& [name, value] : request.headers) {
    lines += fmt::format("{}:{}\n", name, value);
    names += names.empty() ? name : ";" + name;
  }
  const std::string canonical =
      fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, target[0],
                  target.size() > 1 ? target[1] : "", lines, names, payload);
  Sha256 hash{};
  if (EVP_Digest(canonical.data(), canonical.size(), hash.data(), nullptr, EVP_sha256(), nullptr) !=
      1)
    return no_sha256();

  const std::string day = time.substr(0, 8);
  const std::string scope = fmt::format("{}/{}/s3/aws4_request", day, region);
  const std::string message =
      fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{:02x}", time, scope, fmt::join(hash, ""));
  VARVE_TRY_ASSIGN(Sha256 digest, keyed_digest("AWS4" + credentials.secret, day));
  for (const auto part : std::array<std::string_view, 4>{region, "s3", "aws4_request", message}) {
    VARVE_TRY_ASSIGN(digest, keyed_digest(digest, part));
  }
  request.headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={:02x}",
                  credentials.id, scope, names, fmt::join(digest, ""));
  return {};
}

}  // namespace varve::inline v0::tier
