#include <cstdlib>

#include <fmt/format.h>

#include "tier/store/directory_store.hpp"
#include "tier/store/http_store.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/tier/stores.hpp"

namespace varve::inline v0::tier {
namespace {

// It does not quote the URL, into which somebody may have pasted a key.
Error bad_url(std::string_view why) {
  return {Errc::invalid_argument,
          fmt::format("{}; use file:///PATH, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or "
                      "az://CONTAINER/PREFIX",
                      why)};
}

Result<BucketUrl> parse_bucket_url(const std::string& scheme, std::string_view rest) {
  if (rest.find_first_of("@?") != std::string_view::npos)
    return bad_url("the URL must not have a user or a query: credentials go into variables");
  const auto parts = split_at(rest, '/');
  BucketUrl url{scheme, std::string(parts.front())};
  if (url.bucket.size() > 222 || !has_only(url.bucket, ".-_") || trimmed(url.bucket, ".").empty())
    return bad_url("the URL has no valid bucket name");
  for (const std::string_view part : std::span(parts).subspan(1)) {
    if (part == "." || part == "..") return bad_url("the prefix must not contain '.' or '..'");
    if (!part.empty()) url.prefix += std::string(part) + "/";
  }
  if (url.prefix.size() > 300) return bad_url("the prefix is longer than 300 bytes");
  return url;
}

Result<std::shared_ptr<ObjectStore>> open_file_url(std::string_view rest, bool create) {
  if (rest.starts_with("localhost/")) rest.remove_prefix(rest.find('/'));
  if (rest.empty()) return bad_url("the URL has no path");
  return open_directory_store(common::percent_decoded(rest).text, create);
}

}  // namespace

Result<std::shared_ptr<ObjectStore>> open_store(std::string_view url, const StoreOptions& options) {
  url = trimmed(url);
  if (url.empty()) return bad_url("the URL is empty");
  if (!(options.server_side_encryption + options.kms_key_id).empty() &&
      !lower_case(url).starts_with("s3:")) {
    return Error(Errc::invalid_argument,
                 "server_side_encryption and kms_key_id need an s3:// URL; configure the "
                 "encryption of other stores in the store itself");
  }
  const std::size_t colon = url.find(':');
  if (colon == std::string_view::npos || !has_only(url.substr(0, colon), "+"))
    return open_directory_store(url, options.create);
  const std::string scheme = lower_case(url.substr(0, colon));
  std::string_view rest = url.substr(colon + 1);
  const bool has_slashes = rest.starts_with("//");
  if (has_slashes) rest.remove_prefix(2);
  if (scheme == "file") return open_file_url(rest, options.create);
  if (scheme == "http" || scheme == "https")
    return bad_url("a server's address goes into the endpoint setting, not the URL");
  if (!has_slashes || (scheme != "s3" && scheme != "gs" && scheme != "az"))
    return bad_url("the URL has an unknown form");

  if (options.retry.attempts == 0 || options.retry.pause_min.count() < 0 ||
      options.retry.pause_max < options.retry.pause_min || options.connect_timeout.count() <= 0 ||
      options.stall_timeout.count() <= 0) {
    return Error(Errc::invalid_argument,
                 "StoreOptions needs positive attempts and timeouts, and pause_min <= pause_max");
  }
  VARVE_TRY_ASSIGN(const BucketUrl bucket, parse_bucket_url(scheme, rest));
  StoreOptions complete = options;
  if (!complete.variable) {
    complete.variable = [](const std::string& name) {
      const char* const value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe)
      return std::string(value == nullptr ? "" : value);
    };
  }
  return scheme == "az" ? open_azure_store(bucket, complete) : open_s3_store(bucket, complete);
}

}  // namespace varve::inline v0::tier
