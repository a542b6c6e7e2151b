#include "tier/store/http.hpp"

#include <memory>
#include <tuple>

#include <fmt/format.h>

#include "common/curl.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::tier {
namespace {

constexpr std::size_t response_bytes_max = 32u << 20;  // of a listing or an error
constexpr std::size_t idle_handles_max = 16;

// The state of one request, for libcurl's callbacks.
struct Transfer {
  const HttpRequest& request;
  const std::stop_token& stop;
  std::chrono::milliseconds stall_timeout;
  HttpResponse response{};
  std::optional<Error> error{};  // why a callback ended it
  bool has_headers = false;      // all of them
  std::uint64_t sent = 0;
  curl_off_t moved = 0;
  std::chrono::steady_clock::time_point moved_at = std::chrono::steady_clock::now();

  static Transfer& of(void* pointer) { return *static_cast<Transfer*>(pointer); }

  // Exceptions must not pass through libcurl.
  template <class Step>
  bool attempt(Step step) {
    const bool returned = detail::guarded([&] {
      if (Result<void> done = step(); !done) error = done.error();
    });
    if (!returned) error = Error(std::make_error_code(std::errc::not_enough_memory));
    return !error;
  }

  Result<void> take_header(std::string_view line) {
    if (line.starts_with("HTTP/")) {
      const auto words = split_at(trimmed(line), ' ');
      response = {};
      has_headers = false;
      response.status = words.size() > 1 ? to_number<long>(words[1]).value_or(0) : 0;
    } else if (line == "\r\n" || line == "\n") {
      has_headers = true;
    } else if (const std::size_t colon = line.find(':');
               colon != std::string_view::npos && response.headers.size() < 200) {
      response.headers[lower_case(line.substr(0, colon))] = trimmed(line.substr(colon + 1));
    }
    return {};
  }

  Result<void> take_body(std::string_view piece) {
    const std::uint64_t position = std::exchange(response.size, response.size + piece.size());
    if (request.sink != nullptr && response.ok()) return (*request.sink)(position, bytes(piece));
    if (response.size > response_bytes_max)
      return failure(std::errc::io_error, "the response is larger than 32 MiB");
    response.body += piece;
    return {};
  }

  Result<void> note_progress(curl_off_t total) {
    if (stop.stop_requested()) return cancelled();
    const auto now = std::chrono::steady_clock::now();
    if (std::exchange(moved, total) != total) moved_at = now;
    if (now - moved_at < stall_timeout) return {};
    return failure(std::errc::resource_unavailable_try_again,
                   fmt::format("no data for {} ms", stall_timeout.count()));
  }
};

std::size_t on_header(char* data, std::size_t /*one*/, std::size_t size, void* state) {
  Transfer& transfer = Transfer::of(state);
  return transfer.attempt([&] { return transfer.take_header({data, size}); }) ? size : 0;
}

std::size_t on_body(char* data, std::size_t /*one*/, std::size_t size, void* state) {
  Transfer& transfer = Transfer::of(state);
  return transfer.attempt([&] { return transfer.take_body({data, size}); }) ? size : 0;
}

std::size_t on_upload(char* data, std::size_t /*one*/, std::size_t size, void* state) {
  Transfer& transfer = Transfer::of(state);
  const std::size_t count =
      transfer.request.body->read(transfer.sent, std::as_writable_bytes(std::span(data, size)));
  transfer.sent += count;
  return count;
}

// libcurl rewinds when a pooled connection turns out to be closed.
int on_seek(void* state, curl_off_t position, int /*from_start*/) {
  Transfer::of(state).sent = static_cast<std::uint64_t>(position);
  return CURL_SEEKFUNC_OK;
}

int on_progress(void* state, curl_off_t /*size*/, curl_off_t down, curl_off_t /*size*/,
                curl_off_t up) {
  Transfer& transfer = Transfer::of(state);
  return transfer.attempt([&] { return transfer.note_progress(down + up); }) ? 0 : 1;
}

void describe_transfer(common::CurlSetup& setup, Transfer& transfer) {
  const HttpRequest& request = transfer.request;
  setup.set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
  setup.set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  setup.set(CURLOPT_TCP_KEEPALIVE, 1L);
  setup.set(CURLOPT_BUFFERSIZE, 512L << 10);
  setup.set(CURLOPT_UPLOAD_BUFFERSIZE, 512L << 10);
  setup.set(CURLOPT_HEADERFUNCTION, on_header);
  setup.set(CURLOPT_HEADERDATA, &transfer);
  setup.set(CURLOPT_WRITEFUNCTION, on_body);
  setup.set(CURLOPT_WRITEDATA, &transfer);
  setup.set(CURLOPT_NOPROGRESS, 0L);
  setup.set(CURLOPT_XFERINFOFUNCTION, on_progress);
  setup.set(CURLOPT_XFERINFODATA, &transfer);
  if (request.direct) setup.bypass_proxy();
  if (request.body != nullptr) {
    setup.set(CURLOPT_UPLOAD, 1L);
    setup.set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request.body->size()));
    setup.set(CURLOPT_READFUNCTION, on_upload);
    setup.set(CURLOPT_READDATA, &transfer);
    setup.set(CURLOPT_SEEKFUNCTION, on_seek);
    setup.set(CURLOPT_SEEKDATA, &transfer);
  }
}

Error transfer_error(CURLcode code) {
  const std::string what = curl_easy_strerror(code);
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return failure(std::errc::io_error, what + "; check the endpoint and the CA file");
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_URL_MALFORMAT:
    case CURLE_NOT_BUILT_IN:
      return failure(std::errc::io_error, what + "; check the endpoint");
    default:
      return failure(std::errc::resource_unavailable_try_again, what);
  }
}

Result<common::CurlHeaders> header_list(const HttpRequest& request) {
  common::CurlHeaders list;
  for (const auto& [name, value] : request.headers) {
    if (value.find_first_of("\r\n") != std::string::npos)
      return Error(Errc::invalid_argument, fmt::format("the value for {} has a line break", name));
    if (!common::add_curl_header(list, fmt::format("{}: {}", name, value)))
      return failure(std::errc::not_enough_memory, "libcurl");
  }
  return list;
}

}  // namespace

Result<Endpoint> Endpoint::parse(std::string_view url, std::string_view what) {
  const common::Url parsed{std::string(trimmed(url))};
  if (!parsed.is_http_or_https() || parsed.has_credentials() ||
      !parsed.part(CURLUPART_QUERY).empty()) {
    return Error(
        Errc::invalid_argument,
        fmt::format("{} must be http[s]://HOST[:PORT][/PATH], without a user or query", what));
  }
  Endpoint endpoint{"", parsed.part(CURLUPART_HOST), parsed.part(CURLUPART_PATH)};
  const std::string port = parsed.part(CURLUPART_PORT);
  endpoint.origin = fmt::format("{}://{}{}{}", parsed.part(CURLUPART_SCHEME), endpoint.host,
                                port.empty() ? "" : ":", port);
  while (endpoint.path.ends_with('/')) endpoint.path.pop_back();
  return endpoint;
}

bool Endpoint::is_loopback() const { return common::is_loopback_host(host); }

HttpClient::HttpClient(const StoreOptions& options)
    : ca_file_(options.ca_file.string()),
      connect_timeout_(options.connect_timeout),
      stall_timeout_(options.stall_timeout) {
  common::initialize_curl();
}

HttpClient::~HttpClient() {
  for (void* handle : idle_) curl_easy_cleanup(handle);
}

Result<HttpResponse> HttpClient::send(const HttpRequest& request, const std::stop_token& stop) {
  if (stop.stop_requested()) return cancelled();
  const auto headers = header_list(request);
  if (!headers) return headers.error();
  common::CurlEasy handle;
  if (const std::lock_guard lock(mutex_); !idle_.empty()) {
    handle.reset(idle_.back());
    idle_.pop_back();
  }
  if (!handle) handle.reset(curl_easy_init());
  if (!handle) return failure(std::errc::not_enough_memory, "libcurl");
  CURL* const curl = handle.get();
  Transfer transfer{request, stop, stall_timeout_};
  common::CurlSetup setup(curl, request.url, ca_file_);
  describe_transfer(setup, transfer);
  setup.set(CURLOPT_HTTPHEADER, headers->get());
  setup.set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(connect_timeout_.count()));
  const CURLcode code = curl_easy_perform(curl);
  curl_easy_reset(curl);
  if (const std::lock_guard lock(mutex_); idle_.size() < idle_handles_max) {
    idle_.push_back(curl);
    std::ignore = handle.release();
  }
  if (transfer.error) return *transfer.error;
  // A server that refuses an upload may close the connection after its response.
  const bool refused_upload = request.body != nullptr && transfer.has_headers &&
                              transfer.response.status >= 300 && code != CURLE_PARTIAL_FILE;
  if (code != CURLE_OK && !refused_upload) return transfer_error(code);
  // libcurl 7.88 takes a connection that is closed within the headers for an empty response.
  if (!transfer.has_headers) return transfer_error(CURLE_PARTIAL_FILE);
  return std::move(transfer.response);
}

}  // namespace varve::inline v0::tier
