#include "auth/key_source.hpp"

#include <arpa/inet.h>
#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <system_error>

#include "auth/c_handle.hpp"
#include "options/checks.hpp"
#include "options/text_encoding.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::auth {
namespace {

constexpr std::size_t key_set_bytes_max = std::size_t{1} << 20;
constexpr const char* key_set_too_large = "the key set is larger than 1 MiB";

Error key_source_error(std::string why) {
  return {std::make_error_code(std::errc::io_error), std::move(why)};
}

Result<std::string> read_small_file(const std::filesystem::path& file) {
  std::error_code error;  // also for a pipe, which could block forever
  const auto size = std::filesystem::file_size(file, error);
  if (error) return key_source_error(error.message());
  if (size > key_set_bytes_max) return key_source_error("the file is larger than 1 MiB");
  std::string content(size, '\0');
  if (std::ifstream(file, std::ios::binary).read(content.data(), std::ssize(content)))
    return content;
  return key_source_error("the file cannot be read; check its permissions");
}

// Empty if the URL is malformed or has no such part.
std::string part_of_url(const std::string& url, CURLUPart part) {
  const CHandle<CURLU, curl_url_cleanup> parsed(curl_url());
  char* found = nullptr;
  if (parsed && curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) == CURLUE_OK)
    curl_url_get(parsed.get(), part, &found, 0);
  const CHandle<char, curl_free> owner(found);
  return found == nullptr ? "" : found;
}

bool is_loopback_url(const std::string& url) {
  const std::string host = part_of_url(url, CURLUPART_HOST);
  in_addr address{};
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && ::inet_pton(AF_INET, host.c_str(), &address) == 1);
}

std::size_t append_key_set(char* data, std::size_t /*one*/, std::size_t size, void* to) noexcept {
  auto& body = *static_cast<std::string*>(to);
  const bool fits = body.size() + size <= key_set_bytes_max;
  return fits && detail::guarded([&] { body.append(data, size); }) ? size : 0;
}

// Unlike curl_easy_perform, this can be cancelled promptly.
CURLcode run_download(CURL* easy, const std::atomic<bool>& cancelled) {
  constexpr int cancel_check_ms = 20;
  const CHandle<CURLM, curl_multi_cleanup> multi(curl_multi_init());
  if (!multi || curl_multi_add_handle(multi.get(), easy) != CURLM_OK) return CURLE_OUT_OF_MEMORY;
  int count = 0;
  while (curl_multi_perform(multi.get(), &count) == CURLM_OK && count > 0 && !cancelled)
    curl_multi_poll(multi.get(), nullptr, 0, cancel_check_ms, nullptr);
  const CURLMsg* const done = curl_multi_info_read(multi.get(), &count);
  const CURLcode code = done != nullptr ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
  curl_multi_remove_handle(multi.get(), easy);
  return code;
}

Result<std::string> download_key_set(const TokenOptions& options,
                                     const std::atomic<bool>& cancelled) {
  [[maybe_unused]] static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
  VARVE_TRY_ASSIGN(const std::string token, read_key_set_token(options));
  std::string body;
  std::array<char, CURL_ERROR_SIZE> message{};
  const CHandle<CURL, curl_easy_cleanup> easy(curl_easy_init());
  CURLcode code = easy ? CURLE_OK : CURLE_OUT_OF_MEMORY;
  const auto set = [&](CURLoption option, auto value) {
    if (code == CURLE_OK) code = curl_easy_setopt(easy.get(), option, value);
  };
  set(CURLOPT_URL, options.jwks_url.c_str());
  set(CURLOPT_USERAGENT, "varve/" VARVE_VERSION_STRING);
  set(CURLOPT_NOSIGNAL, 1L);
  set(CURLOPT_QUICK_EXIT, 1L);  // do not wait for a cancelled DNS lookup
  set(CURLOPT_TIMEOUT, 10L);
  set(CURLOPT_WRITEFUNCTION, &append_key_set);
  set(CURLOPT_WRITEDATA, &body);
  set(CURLOPT_ERRORBUFFER, message.data());
  if (is_loopback_url(options.jwks_url)) set(CURLOPT_PROXY, "");
  if (!token.empty()) {
    set(CURLOPT_HTTPAUTH, CURLAUTH_BEARER);
    set(CURLOPT_XOAUTH2_BEARER, token.c_str());
  }
  if (!options.authority.empty()) {
    set(CURLOPT_CAINFO, options.authority.c_str());
    set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }
  if (code == CURLE_OK) code = run_download(easy.get(), cancelled);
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
  const std::string& url = options.jwks_url;
  const std::string scheme = part_of_url(url, CURLUPART_SCHEME);
  return check_rules(
      {{scheme == "https" || scheme == "http",
        "jwks_url must be a URL such as https://login.example.com/keys"},
       {part_of_url(url, CURLUPART_USER).empty() && part_of_url(url, CURLUPART_PASSWORD).empty(),
        "jwks_url must not contain credentials"},
       {scheme == "https" || options.insecure || is_loopback_url(url),
        "jwks_url needs https off loopback, unless the issuer's 'insecure' option is set"}});
}

Result<std::string> read_key_set(const TokenOptions& options, const std::atomic<bool>& cancelled) {
  if (auto narrow =
          refuse_wide_file(options.jwks_file.empty() ? options.authority : options.jwks_file);
      !narrow)
    return key_source_error(narrow.error().context());
  if (options.jwks_file.empty()) return download_key_set(options, cancelled);
  return read_small_file(options.jwks_file);
}

Result<std::string> read_key_set_token(const TokenOptions& options) {
  if (options.jwks_token_file.empty()) return std::string();
  const auto refuse = [&](const std::string& why) {
    return Error(Errc::invalid_argument,
                 "jwks_token_file " + options.jwks_token_file.string() + ": " + why);
  };
  auto content = read_small_file(options.jwks_token_file);
  if (!content) return refuse(content.error().context());
  if (const auto wide = WideEncoding::of(*content)) return refuse(wide->refusal("the file"));
  std::string& token = *content;
  if (token.starts_with("\xEF\xBB\xBF")) token.erase(0, 3);
  token.erase(token.find_last_not_of(" \t\r\n") + 1);
  token.erase(0, token.find_first_not_of(" \t\r\n"));
  if (token.empty() || std::ranges::any_of(token, [](char c) { return c <= ' ' || c > '~'; }))
    return refuse("expected one token and nothing else");
  return content;
}

}  // namespace varve::inline v0::auth
