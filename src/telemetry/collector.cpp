#include "telemetry/collector.hpp"

#include <algorithm>
#include <array>
#include <fstream>
#include <string_view>
#include <system_error>
#include <utility>

#include "common/curl.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::telemetry {
namespace {

constexpr std::size_t reply_bytes_max = 16 << 10;

Error bad_option(std::string message) { return {Errc::invalid_argument, std::move(message)}; }

Result<std::string> traces_url(const std::string& endpoint) {
  common::Url url(endpoint);
  if (!url.is_http_or_https())
    return bad_option("endpoint must be a URL such as http://127.0.0.1:4318");
  if (url.has_credentials())
    return bad_option("endpoint must not contain credentials; set an Authorization header instead");
  if (url.part(CURLUPART_PATH) == "/") url.set_path("/v1/traces");
  return url.part(CURLUPART_URL);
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

class CurlCollector final : public Collector {
 public:
  bool configure(const TracingOptions& options, const std::string& url) {
    if (!multi_ || !easy_) return false;
    bool ok = add_header("Content-Type: application/json") && add_header("Expect:");
    for (const auto& [name, value] : options.headers)
      ok = ok && add_header(std::string(name).append(": ").append(value));
    common::CurlSetup setup(easy_.get(), url, options.ca_file);
    setup.set(CURLOPT_HTTPHEADER, headers_.get());
    setup.set(CURLOPT_TIMEOUT_MS, static_cast<long>(options.timeout.count()));
    setup.set(CURLOPT_WRITEFUNCTION, &keep_reply);
    setup.set(CURLOPT_ERRORBUFFER, message_.data());
    return ok && setup.status() == CURLE_OK;
  }

  Reply post(const std::string& json, const std::function<bool()>& cancelled) override {
    Reply reply;
    curl_easy_setopt(easy_.get(), CURLOPT_POSTFIELDS, json.data());
    curl_easy_setopt(easy_.get(), CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(json.size()));
    curl_easy_setopt(easy_.get(), CURLOPT_WRITEDATA, &reply.body);
    message_[0] = '\0';
    const CURLcode code = common::perform_cancellable(multi_.get(), easy_.get(), cancelled);
    if (code != CURLE_OK) {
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
  bool add_header(const std::string& line) { return common::add_curl_header(headers_, line); }

  std::array<char, CURL_ERROR_SIZE> message_{};
  common::CurlHeaders headers_;
  common::CurlMulti multi_{curl_multi_init()};
  common::CurlEasy easy_{curl_easy_init()};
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
  return {};
}

Result<std::unique_ptr<Collector>> Collector::open(const TracingOptions& options) {
  common::initialize_curl();
  const auto url = traces_url(options.endpoint);
  if (!url) return url.error();
  auto collector = std::make_unique<CurlCollector>();
  if (!collector->configure(options, *url))
    return Error(std::make_error_code(std::errc::not_supported), "set up libcurl for tracing");
  return std::unique_ptr<Collector>(std::move(collector));
}

}  // namespace varve::inline v0::telemetry
