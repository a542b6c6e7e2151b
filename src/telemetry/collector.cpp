#include "telemetry/collector.hpp"

#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <string_view>
#include <system_error>
#include <utility>

#include "options/text_encoding.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/keep_openssl.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::telemetry {
namespace {

constexpr std::size_t reply_bytes_max = 16 << 10;
constexpr int cancel_poll_ms = 20;

template <auto Free>
struct CurlDeleter {
  void operator()(auto* pointer) const noexcept { Free(pointer); }
};
template <class T, auto Free>
using CurlPtr = std::unique_ptr<T, CurlDeleter<Free>>;

Error bad_option(std::string message) { return {Errc::invalid_argument, std::move(message)}; }

// Empty if the URL has no such part.
std::string url_part(CURLU* url, CURLUPart part) {
  char* found = nullptr;
  curl_url_get(url, part, &found, 0);
  const CurlPtr<char, curl_free> owner(found);
  return found == nullptr ? "" : found;
}

Result<std::string> traces_url(const std::string& endpoint) {
  const CurlPtr<CURLU, curl_url_cleanup> url(curl_url());
  const bool parsed =
      url && curl_url_set(url.get(), CURLUPART_URL, endpoint.c_str(), 0) == CURLUE_OK;
  const std::string scheme = parsed ? url_part(url.get(), CURLUPART_SCHEME) : "";
  if (scheme != "http" && scheme != "https")
    return bad_option("endpoint must be a URL such as http://127.0.0.1:4318");
  if (!url_part(url.get(), CURLUPART_USER).empty() ||
      !url_part(url.get(), CURLUPART_PASSWORD).empty())
    return bad_option("endpoint must not contain credentials; set an Authorization header instead");
  if (url_part(url.get(), CURLUPART_PATH) == "/")
    curl_url_set(url.get(), CURLUPART_PATH, "/v1/traces", 0);
  return url_part(url.get(), CURLUPART_URL);
}

bool is_valid_header(std::string_view name, std::string_view value) {
  const auto in_name = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
           c == '_' || c == '.';
  };
  const auto in_value = [](char c) { return c >= ' ' && c <= '~'; };
  return !name.empty() && std::all_of(name.begin(), name.end(), in_name) &&
         std::all_of(value.begin(), value.end(), in_value);
}

std::size_t keep_reply(char* data, std::size_t /*one*/, std::size_t size, void* target) noexcept {
  auto& body = *static_cast<std::string*>(target);
  detail::guarded([&] { body.append(data, std::min(size, reply_bytes_max - body.size())); });
  return size;
}

// The multi interface is used because a transfer of the easy one cannot be cancelled promptly.
class CurlCollector final : public Collector {
 public:
  bool configure(const TracingOptions& options, const std::string& url) {
    if (!multi_ || !easy_) return false;
    bool ok = add_header("Content-Type: application/json") && add_header("Expect:");
    for (const auto& [name, value] : options.headers)
      ok = ok && add_header(std::string(name).append(": ").append(value));
    if (!options.ca_file.empty()) {
      ok = ok && set(CURLOPT_CAINFO, options.ca_file.c_str());
      // libcurl also trusts a built-in directory. This fails only if its TLS library has none.
      set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    }
    return ok && set(CURLOPT_URL, url.c_str()) && set(CURLOPT_HTTPHEADER, headers_.get()) &&
           set(CURLOPT_USERAGENT, "varve/" VARVE_VERSION_STRING) && set(CURLOPT_NOSIGNAL, 1L) &&
           set(CURLOPT_QUICK_EXIT, 1L) &&  // do not wait for a DNS lookup that was given up
           set(CURLOPT_TIMEOUT_MS, static_cast<long>(options.timeout.count())) &&
           set(CURLOPT_WRITEFUNCTION, &keep_reply) && set(CURLOPT_ERRORBUFFER, message_.data());
  }

  Reply post(const std::string& json, const std::function<bool()>& cancelled) override {
    Reply reply;
    set(CURLOPT_POSTFIELDS, json.data());
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(json.size()));
    set(CURLOPT_WRITEDATA, &reply.body);
    message_[0] = '\0';
    if (const CURLcode code = transfer(cancelled); code != CURLE_OK) {
      reply.failure = message_[0] != '\0' ? message_.data() : curl_easy_strerror(code);
      reply.retryable = true;
      return reply;
    }
    long status = 0;
    curl_easy_getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &status);
    if (status / 100 == 2) return reply;
    curl_off_t seconds = 0;
    curl_easy_getinfo(easy_.get(), CURLINFO_RETRY_AFTER, &seconds);
    reply.failure = "the collector returned HTTP status " + std::to_string(status);
    reply.retryable = status == 429 || status == 502 || status == 503 || status == 504;
    reply.retry_after = std::chrono::seconds(std::clamp<curl_off_t>(seconds, 0, 300));
    return reply;
  }

 private:
  template <class Value>
  bool set(CURLoption option, Value value) noexcept {
    return curl_easy_setopt(easy_.get(), option, value) == CURLE_OK;
  }

  bool add_header(const std::string& line) noexcept {
    curl_slist* const list = curl_slist_append(headers_.get(), line.c_str());
    if (!headers_) headers_.reset(list);
    return list != nullptr;
  }

  CURLcode transfer(const std::function<bool()>& cancelled) {
    if (curl_multi_add_handle(multi_.get(), easy_.get()) != CURLM_OK) return CURLE_OUT_OF_MEMORY;
    int running = 1;
    while (curl_multi_perform(multi_.get(), &running) == CURLM_OK && running > 0 && !cancelled())
      curl_multi_poll(multi_.get(), nullptr, 0, cancel_poll_ms, nullptr);
    int queued = 0;
    const CURLMsg* const done = curl_multi_info_read(multi_.get(), &queued);
    const CURLcode code = done != nullptr ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
    curl_multi_remove_handle(multi_.get(), easy_.get());
    return code;
  }

  std::array<char, CURL_ERROR_SIZE> message_{};
  CurlPtr<curl_slist, curl_slist_free_all> headers_;
  CurlPtr<CURLM, curl_multi_cleanup> multi_{curl_multi_init()};
  CurlPtr<CURL, curl_easy_cleanup> easy_{curl_easy_init()};
};

}  // namespace

Result<void> TracingOptions::check() const {
  using std::chrono::hours;
  if (sample_percent > 100) return bad_option("sample_percent must be from 0 to 100");
  if (queue_spans_max < 2) return bad_option("queue_spans_max must be at least 2");
  if (interval.count() <= 0 || interval > hours(1))
    return bad_option("interval must be from 1 ms to 1 hour");
  if (timeout.count() <= 0 || timeout > hours(1))
    return bad_option("timeout must be from 1 ms to 1 hour");
  if (shutdown_timeout.count() < 0 || shutdown_timeout > hours(1))
    return bad_option("shutdown_timeout must be from 0 to 1 hour");
  if (service_name.empty()) return bad_option("service_name must not be empty");
  for (const auto& [name, value] : headers)
    if (!is_valid_header(name, value))
      return bad_option(
          "headers must have names of letters, digits, '-', '_' and '.', and values of printable "
          "ASCII on one line");
  if (endpoint.empty()) return {};
  if (!ca_file.empty() && !std::ifstream(ca_file))
    return bad_option("ca_file cannot be read: " + ca_file.string());
  if (const auto url = traces_url(endpoint); !url) return url.error();
  if (const auto narrow = refuse_wide_file(ca_file); !narrow)
    return bad_option("ca_file cannot be read: " + narrow.error().context());
  return {};
}

Result<std::unique_ptr<Collector>> Collector::open(const TracingOptions& options) {
  [[maybe_unused]] static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
  const auto url = traces_url(options.endpoint);
  if (!url) return url.error();
  auto collector = std::make_unique<CurlCollector>();
  if (!collector->configure(options, *url))
    return Error(std::make_error_code(std::errc::not_supported), "set up libcurl for tracing");
  return std::unique_ptr<Collector>(std::move(collector));
}

}  // namespace varve::inline v0::telemetry
