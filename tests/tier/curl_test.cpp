#include "common/curl.hpp"

#include <sys/socket.h>
#include <unistd.h>

#include <string>

#include "support/catch.hpp"

namespace varve::test {

TEST_CASE("curl: a URL is classified without resolving it", "[tier][real]") {
  CHECK(common::Url("HTTPS://example.com:8/a").is_http_or_https());
  CHECK(common::Url("https://example.com:8/a").part(CURLUPART_PORT) == "8");
  for (const char* other : {"ftp://example.com", "example.com", "http://example.com:x", ""})
    CHECK(!common::Url(other).is_http_or_https());
  CHECK(common::Url("http://:secret@example.com").has_credentials());
  CHECK(!common::Url("http://example.com/a@b").has_credentials());
  for (const char* host : {"localhost", "[::1]", "127.1.2.3"})
    CHECK(common::is_loopback_host(host));
  for (const char* host : {"127.example.com", "128.0.0.1", "localhost.example.com", ""})
    CHECK(!common::is_loopback_host(host));
}

TEST_CASE("curl: a transfer to a silent server can be cancelled", "[tier][real]") {
  const int listener = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  REQUIRE(::bind(listener, reinterpret_cast<sockaddr*>(&address), size) == 0);
  REQUIRE(::listen(listener, 1) == 0);
  REQUIRE(::getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size) == 0);

  common::initialize_curl();
  const common::CurlMulti multi(curl_multi_init());
  const common::CurlEasy easy(curl_easy_init());
  common::CurlSetup setup(easy.get(), "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port)),
                          "");
  setup.bypass_proxy();
  REQUIRE(setup.status() == CURLE_OK);
  int checks = 0;
  CHECK(common::perform_cancellable(multi.get(), easy.get(), [&] { return ++checks == 3; }) ==
        CURLE_ABORTED_BY_CALLBACK);
  CHECK(checks == 3);
  ::close(listener);

  setup.set(CURLOPT_TIMEOUT, -1L);
  setup.set(CURLOPT_TIMEOUT, 1L);
  CHECK(setup.status() == CURLE_BAD_FUNCTION_ARGUMENT);
}

}  // namespace varve::test
