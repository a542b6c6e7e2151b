#include "tier/store/http_store.hpp"

#include <algorithm>
#include <condition_variable>
#include <pugixml.hpp>

#include <fmt/format.h>

#include "common/base64.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

constexpr auto renewal_margin = std::chrono::minutes(5);
constexpr auto renewal_interval_min = std::chrono::seconds(10);

bool is_among(std::string_view code, std::initializer_list<std::string_view> codes) {
  return std::find(codes.begin(), codes.end(), code) != codes.end();
}

bool is_try_again(const Error& error) {
  return error.code() == std::errc::resource_unavailable_try_again;
}

void pause_for(std::chrono::milliseconds time, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
}

// Sorted and encoded, because the URL is signed as it is written.
std::string query_text(const Query& query) {
  std::string all;
  for (const auto& [name, value] : query)
    all += fmt::format("{}{}={}", all.empty() ? '?' : '&', name, percent_encoded(value));
  return all;
}

}  // namespace

std::string setting(const StoreOptions& options, const std::string& given,
                    std::initializer_list<const char*> names) {
  std::string value(trimmed(given));
  for (const char* name : names)
    if (value.empty()) value = std::string(trimmed(options.variable(name)));
  return value;
}

HttpStore::HttpStore(BucketUrl url, Endpoint bucket, CredentialSource source,
                     const StoreOptions& options)
    : url_(std::move(url)),
      bucket_(std::move(bucket)),
      source_(options.credentials
                  ? [provide = options.credentials](const std::stop_token&) { return provide(); }
                  : std::move(source)),
      retry_(options.retry),
      client_(options) {}

std::string HttpStore::describe() const {
  const std::string path = url_.bucket + "/" + url_.prefix;
  return fmt::format("{}://{}", url_.scheme, trimmed(path, "/"));
}

Result<void> HttpStore::put(std::string_view key, const Body& body, const std::stop_token& stop) {
  VARVE_TRY(check_key(key));
  VARVE_TRY(perform({.method = "PUT", .key = key, .body = &body}, stop));
  return {};
}

Result<std::uint64_t> HttpStore::get(std::string_view key, const Sink& sink,
                                     const std::stop_token& stop) {
  VARVE_TRY(check_key(key));
  std::optional<Error> refused;
  const Sink noting = [&](std::uint64_t position, Bytes piece) -> Result<void> {
    const auto taken = sink(position, piece);
    if (taken) return {};
    refused = taken.error();
    return cancelled();
  };
  auto size = perform({.method = "GET", .key = key, .sink = &noting}, stop);
  if (refused) return *refused;
  // S3 hides a missing object behind 403 from those who may list only a prefix of the bucket.
  if (!size && detail::cause_of(size.error()) == detail::Cause::access_denied) {
    const auto listed = list(key, stop);
    if (listed && (listed->empty() || listed->front().key != key))
      return failure(std::errc::no_such_file_or_directory, fmt::format("{}/{}", describe(), key));
  }
  return size;
}

Result<void> HttpStore::remove(std::string_view key, const std::stop_token& stop) {
  VARVE_TRY(check_key(key));
  const auto removed = perform({.method = "DELETE", .key = key}, stop);
  if (removed || detail::is_missing(removed.error())) return {};
  return removed.error();
}

Result<std::vector<ObjectInfo>> HttpStore::list(std::string_view prefix,
                                                const std::stop_token& stop) {
  const std::string whole = url_.prefix + std::string(prefix);
  std::vector<ObjectInfo> found;
  Page page;
  do {
    const std::string from = page.next;
    VARVE_TRY(perform({.method = "GET", .query = list_query(whole, from), .page = &page}, stop));
    if (!from.empty() && page.next == from)
      return failure(std::errc::io_error, describe() + ": the listing repeats a page");
    for (const ObjectInfo& object : page.objects) {
      if (!object.key.starts_with(whole)) continue;
      std::string key = object.key.substr(url_.prefix.size());
      if (check_key(key)) found.push_back({std::move(key), object.bytes});
    }
  } while (!page.next.empty());
  std::sort(found.begin(), found.end(),
            [](const ObjectInfo& a, const ObjectInfo& b) { return a.key < b.key; });
  return found;
}

Result<Credentials> HttpStore::current_credentials(bool renew, const std::stop_token& stop) {
  std::unique_lock renewal(renewal_mutex_, std::try_to_lock);
  std::unique_lock lock(credentials_mutex_);
  const auto valid_for = [&](std::chrono::minutes time) {
    return credentials_ && !renew &&
           (!credentials_->expires ||
            std::chrono::system_clock::now() + time < *credentials_->expires);
  };
  if (!renewal) {
    // A renewal that hangs must not hold up the requests that can do without it.
    if (valid_for({})) return *credentials_;
    lock.unlock();
    renewal.lock();
    lock.lock();
  }
  const bool usable = valid_for({});
  if (valid_for(renewal_margin) ||
      (usable && std::chrono::steady_clock::now() - fetched_at_ < renewal_interval_min))
    return *credentials_;
  lock.unlock();
  auto fresh = source_(stop);
  lock.lock();
  fetched_at_ = std::chrono::steady_clock::now();
  if (fresh) credentials_ = *fresh;
  if (fresh || !usable) return fresh;
  return *credentials_;
}

Result<std::uint64_t> HttpStore::perform(const Operation& operation, const std::stop_token& stop) {
  std::chrono::milliseconds pause = retry_.pause_min;
  bool renew = false;
  bool renewed = false;
  for (std::uint32_t attempts = 1;; ++attempts, ++retries_) {
    const auto credentials = current_credentials(std::exchange(renew, false), stop);
    const Outcome outcome = credentials
                                ? attempt(operation, *credentials, stop)
                                : Outcome{credentials.error(), is_try_again(credentials.error())};
    if (outcome.result) return outcome.result;
    const Error& error = outcome.result.error();
    // Keys may have been rotated, or have expired by the service's clock.
    if (credentials && error.code() == std::errc::permission_denied && !renewed) {
      renew = renewed = true;
      continue;
    }
    if (!outcome.temporary || attempts >= retry_.attempts) {
      const std::string count = outcome.temporary ? fmt::format(" ({} attempts)", attempts) : "";
      const bool is_rejected = error.code() == std::errc::permission_denied &&
                               detail::cause_of(error) == detail::Cause::unspecified;
      return detail::prefixed(
          fmt::format("{} {}/{} at {}{}: ", operation.page != nullptr ? "LIST" : operation.method,
                      describe(), operation.key, bucket_.origin, count),
          is_rejected ? detail::with_cause(error, detail::Cause::rejected) : error);
    }
    const auto half = static_cast<std::uint64_t>(pause.count() / 2);
    const std::chrono::milliseconds less(static_cast<std::int64_t>(random_number() % (half + 1)));
    pause_for(std::min(std::max(pause - less, outcome.retry_after), retry_.pause_max), stop);
    pause = std::min(pause * 2, retry_.pause_max);
  }
}

HttpStore::Outcome HttpStore::attempt(const Operation& operation, const Credentials& credentials,
                                      const std::stop_token& stop) {
  std::string path = bucket_.path;
  if (!operation.key.empty())
    path += "/" + percent_encoded(url_.prefix + std::string(operation.key), "/");
  if (path.empty()) path = "/";
  HttpRequest request{.method = operation.method,
                      .url = bucket_.origin + path + query_text(operation.query),
                      .body = operation.body,
                      .sink = operation.sink,
                      .direct = bucket_.is_loopback()};
  if (operation.body != nullptr) {
    const auto md5 = operation.body->md5();
    if (!md5) return {md5.error()};
    request.headers["content-md5"] = common::to_base64(text(*md5));
  }
  if (auto ready = authorize(request, path, operation.query, credentials); !ready)
    return {ready.error()};
  ++requests_;
  const auto response = client_.send(request, stop);
  if (!response) return {response.error(), is_try_again(response.error())};
  if (!response->ok()) return refusal(operation, *response);
  if (operation.page == nullptr) return {response->size};
  pugi::xml_document document;
  std::optional<Page> page;
  if (document.load_buffer(response->body.data(), response->body.size()))
    page = read_page(document);
  if (!page)
    return {failure(std::errc::io_error, "the response is not a listing; check the endpoint"),
            true};
  *operation.page = *std::move(page);
  return {response->size};
}

// Only the code of an error is quoted. Its message may repeat the request, with tokens in it.
HttpStore::Outcome HttpStore::refusal(const Operation& operation,
                                      const HttpResponse& response) const {
  pugi::xml_document document;
  document.load_buffer(response.body.data(), response.body.size());
  std::string code = document.child("Error").child_value("Code");
  if (code.empty()) code = response.header("x-ms-error-code");
  // Azurite's name for an upload that was damaged in transit.
  if (code == "InvalidOperation" && response.body.find("contentMD5") != std::string::npos)
    code = "Md5Mismatch";
  if (code.size() > 64 || !has_only(code, ".")) code.clear();
  const std::string what =
      fmt::format("HTTP {}{}{}", response.status, code.empty() ? "" : " ", code);
  if (response.is_temporary() || is_among(code, {"RequestTimeout", "BadDigest", "Md5Mismatch",
                                                 "IncompleteBody", "OperationAborted"})) {
    const auto seconds = to_number<std::uint16_t>(response.header("retry-after")).value_or(0);
    return {failure(std::errc::resource_unavailable_try_again, what), true,
            std::chrono::seconds(seconds)};
  }
  if (response.status == 404 && operation.body == nullptr &&
      is_among(code, {"NoSuchKey", "BlobNotFound"}))
    return {failure(std::errc::no_such_file_or_directory, what)};
  const auto invalid = [&](std::string_view remedy) {
    return Outcome{Error(Errc::invalid_argument, fmt::format("{}; {}", what, remedy))};
  };
  if (response.status == 404)
    return invalid("the bucket does not exist; create it, or check the URL and the endpoint");
  if (response.status / 100 == 3 ||
      is_among(code, {"AuthorizationHeaderMalformed", "IllegalLocationConstraintException"})) {
    std::string region = response.header("x-amz-bucket-region");
    if (region.empty()) region = document.child("Error").child_value("Region");
    return invalid(region.empty() ? "check the region and the endpoint"
                                  : "set the region to " + printable(region));
  }
  // Like an outage it ends by itself, once the clock is synchronized, but not within the retries.
  if (code == "RequestTimeTooSkewed") {
    return {failure(std::errc::resource_unavailable_try_again,
                    what + "; this machine's clock differs from the service's; correct it")};
  }
  const auto denied = [&](const char* remedy) {
    return Outcome{
        detail::make_error(std::make_error_code(std::errc::permission_denied), what + remedy,
                           {.cause = code == "AccessDenied" ? detail::Cause::access_denied
                                                            : detail::Cause::rejected})};
  };
  if (code == "AccessDenied" && operation.body != nullptr && url_.scheme == "s3") {
    return denied(
        "; check the credentials' permissions, and whether the bucket's policy requires the "
        "settings server_side_encryption or kms_key_id");
  }
  if (code == "InvalidObjectState" || code == "BlobArchived")
    return {failure(std::errc::io_error, what + "; restore the object from its offline tier")};
  if (response.status == 401 || response.status == 403 ||
      is_among(code, {"ExpiredToken", "InvalidToken", "TokenRefreshRequired"})) {
    return denied("; check the credentials, their permissions and this machine's clock");
  }
  return {failure(std::errc::io_error, what)};
}

}  // namespace varve::inline v0::tier
