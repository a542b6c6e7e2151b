#include "auth/key_source.hpp"

#include <algorithm>
#include <array>
#include <system_error>

#include "common/curl.hpp"
#include "common/text_file.hpp"
#include "options/checks.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::auth {
namespace {

constexpr std::size_t key_set_bytes_max = std::size_t{1} << 20;
constexpr const char* key_set_too_large = "the key set is larger than 1 MiB";

Error key_source_error(std::string why) {
  return {std::make_error_code(std::errc::io_error), std::move(why)};
}

Result<std::string> read_regular_file(const std::filesystem::path& file) {
  std::error_code ignored;
  if (std::filesystem::is_other(file, ignored))  // a pipe could block forever
    return key_source_error(file.string() + " is not a regular file");
  auto text = common::read_text_file(file);
  if (!text) return key_source_error(text.error().context());
  return text;
}

bool is_loopback_url(const std::string& url) {
  return common::is_loopback_host(common::Url(url).part(CURLUPART_HOST));
}

std::size_t append_key_set(char* data, std::size_t /*one*/, std::size_t size, void* to) noexcept {
  auto& body = *static_cast<std::string*>(to);
  const bool fits = body.size() + size <= key_set_bytes_max;
  return fits && detail::guarded([&] { body.append(data, size); }) ? size : 0;
}

Result<std::string> download_key_set(const TokenOptions& options,
                                     const std::atomic<bool>& cancelled) {
  common::initialize_curl();
  VARVE_TRY_ASSIGN(const std::string token, read_key_set_token(options));
  std::string body;
  std::array<char, CURL_ERROR_SIZE> message{};
  const common::CurlEasy easy(curl_easy_init());
  const common::CurlMulti multi(curl_multi_init());
  if (!easy || !multi) return key_source_error(curl_easy_strerror(CURLE_OUT_OF_MEMORY));
  common::CurlSetup setup(easy.get(), options.jwks_url, options.authority);
  setup.set(CURLOPT_TIMEOUT, 10L);
  setup.set(CURLOPT_WRITEFUNCTION, &append_key_set);
  setup.set(CURLOPT_WRITEDATA, &body);
  setup.set(CURLOPT_ERRORBUFFER, message.data());
  if (is_loopback_url(options.jwks_url)) setup.bypass_proxy();
  if (!token.empty()) {
    setup.set(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    setup.set(CURLOPT_XOAUTH2_BEARER, token.c_str());
  }
  CURLcode code = setup.status();
  if (code == CURLE_OK)
    code = common::perform_cancellable(multi.get(), easy.get(), [&] { return cancelled.load(); });
  if (code == CURLE_WRITE_ERROR) return key_source_error(key_set_too_large);
  if (code != CURLE_OK)
    return key_source_error(message[0] != '\0' ? message.data() : curl_easy_strerror(code));
  long status = 0;
  curl_easy_getinfo(easy.get(), CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) return body;
  const char* const advice =
      status == 401 || status == 403 ? "; put a token that it accepts in jwks_token_file" : "";
  return key_source_error("the issuer returned HTTP status " + std::to_string(status) + advice);
}

}  // namespace

Result<void> check_key_url(const TokenOptions& options) {
  const common::Url url(options.jwks_url);
  return check_rules(
      {{url.is_http_or_https(), "jwks_url must be a URL such as https://login.example.com/keys"},
       {!url.has_credentials(), "jwks_url must not contain credentials"},
       {url.part(CURLUPART_SCHEME) == "https" || options.insecure ||
            is_loopback_url(options.jwks_url),
        "jwks_url needs https off loopback, unless the issuer's 'insecure' option is set"}});
}

Result<std::string> read_key_set(const TokenOptions& options, const std::atomic<bool>& cancelled) {
  if (options.jwks_file.empty()) return download_key_set(options, cancelled);
  return read_regular_file(options.jwks_file);
}

Result<std::string> read_key_set_token(const TokenOptions& options) {
  if (options.jwks_token_file.empty()) return std::string();
  const auto content = read_regular_file(options.jwks_token_file);
  if (!content)
    return Error(Errc::invalid_argument, "jwks_token_file: " + content.error().context());
  const std::string_view token = common::trimmed(*content);
  if (token.empty() || std::ranges::any_of(token, [](char c) { return c <= ' ' || c > '~'; }))
    return Error(Errc::invalid_argument, "jwks_token_file " + options.jwks_token_file.string() +
                                             ": expected one token and nothing else");
  return std::string(token);
}

}  // namespace varve::inline v0::auth
