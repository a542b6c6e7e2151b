// What varve's HTTP clients share. Only a module that links libcurl may include it.
#pragma once

#include <curl/curl.h>
#include <unistd.h>

#include <cstdlib>
#include <functional>
#include <string>

#include "common/c_handle.hpp"
#include "common/loopback.hpp"
#include "varve/detail/base/keep_openssl.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::common {

using CurlEasy = CHandle<CURL, curl_easy_cleanup>;
using CurlMulti = CHandle<CURLM, curl_multi_cleanup>;
using CurlHeaders = CHandle<curl_slist, curl_slist_free_all>;

// Call it before the first handle is created. It is never undone: the application may use libcurl.
inline void initialize_curl() noexcept {
  [[maybe_unused]] static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
}

class Url {
 public:
  explicit Url(const std::string& url) {
    if (parsed_ && curl_url_set(parsed_.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK)
      parsed_.reset();
  }

  // Empty if the URL is malformed or has no such part.
  std::string part(CURLUPart which) const {
    char* found = nullptr;
    if (parsed_) curl_url_get(parsed_.get(), which, &found, 0);
    const CHandle<char, curl_free> owner(found);
    return found == nullptr ? "" : found;
  }

  bool is_http_or_https() const {
    const std::string scheme = part(CURLUPART_SCHEME);
    return scheme == "http" || scheme == "https";
  }

  bool has_credentials() const {
    return !part(CURLUPART_USER).empty() || !part(CURLUPART_PASSWORD).empty();
  }

  void set_path(const char* path) {
    if (parsed_) curl_url_set(parsed_.get(), CURLUPART_PATH, path, 0);
  }

 private:
  CHandle<CURLU, curl_url_cleanup> parsed_{curl_url()};
};

// Returns false if memory is short.
inline bool add_curl_header(CurlHeaders& headers, const std::string& line) noexcept {
  curl_slist* const head = curl_slist_append(headers.get(), line.c_str());
  if (!headers) headers.reset(head);
  return head != nullptr;
}

// Sets the options of a handle, and remembers the first failure.
class CurlSetup {
 public:
  // If `ca_file` is not empty, only its certificates are trusted. Redirects are not followed, and
  // the environment's proxy is used unless bypass_proxy() is called.
  CurlSetup(CURL* easy, const std::string& url, const std::string& ca_file) noexcept : easy_(easy) {
    set(CURLOPT_URL, url.c_str());
    set(CURLOPT_USERAGENT, "varve/" VARVE_VERSION_STRING);
    set(CURLOPT_NOSIGNAL, 1L);
    if (ca_file.empty()) {
      trust_system_authorities();
      return;
    }
    set(CURLOPT_CAINFO, ca_file.c_str());
    // libcurl also trusts a built-in directory. This fails only if its TLS library has none.
    curl_easy_setopt(easy_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
  }

  template <class Value>
  void set(CURLoption option, Value value) noexcept {
    const CURLcode code = curl_easy_setopt(easy_, option, value);
    if (status_ == CURLE_OK) status_ = code;
  }

  void bypass_proxy() noexcept { set(CURLOPT_PROXY, ""); }

  CURLcode status() const noexcept { return status_; }

 private:
  // A libcurl that was built for another distribution names a file that this one lacks.
  void trust_system_authorities() noexcept {
    const char* const named = ::secure_getenv("SSL_CERT_FILE");
    char* built_in = nullptr;
    curl_easy_getinfo(easy_, CURLINFO_CAINFO, &built_in);
    if (named != nullptr && built_in != nullptr && ::access(built_in, R_OK) != 0)
      set(CURLOPT_CAINFO, named);
  }

  CURL* easy_;
  CURLcode status_ = CURLE_OK;
};

// Like curl_easy_perform, but returns CURLE_ABORTED_BY_CALLBACK soon after `cancelled` returns
// true. `multi` keeps the connection for the next transfer.
inline CURLcode perform_cancellable(CURLM* multi, CURL* easy,
                                    const std::function<bool()>& cancelled) {
  constexpr int cancel_check_ms = 20;
  // Do not wait for a DNS lookup that was cancelled.
  if (const CURLcode code = curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); code != CURLE_OK)
    return code;
  if (curl_multi_add_handle(multi, easy) != CURLM_OK) return CURLE_OUT_OF_MEMORY;
  int count = 0;
  while (curl_multi_perform(multi, &count) == CURLM_OK && count > 0 && !cancelled())
    curl_multi_poll(multi, nullptr, 0, cancel_check_ms, nullptr);
  const CURLMsg* const done = curl_multi_info_read(multi, &count);
  const CURLcode code = done != nullptr ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
  curl_multi_remove_handle(multi, easy);
  return code;
}

}  // namespace varve::inline v0::common
