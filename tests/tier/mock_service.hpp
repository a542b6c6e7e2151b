// An HTTP server on loopback, and a bucket in the dialects of S3 and Azure to put behind it.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/evp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "support/catch.hpp"
#include "varve/tier/stores.hpp"

namespace varve::test {

using TextMap = std::map<std::string, std::string>;

struct MockRequest {
  std::string method{};
  std::string target{};  // as sent
  std::string path{};
  TextMap query{};  // decoded
  TextMap headers{};
  std::string body{};
};

struct MockResponse {
  enum class Fault { none, drop, cut, cut_headers, stall };
  int status = 200;
  std::string body{};
  std::string headers{};  // lines that end in CRLF
  Fault fault = Fault::none;
};

inline TextMap decode_form(std::string form) {
  TextMap fields;
  for (form += '&'; !form.empty(); form.erase(0, form.find('&') + 1)) {
    const std::string field = form.substr(0, form.find('&'));
    std::string value = field.substr(field.find('=') + 1);
    for (std::size_t at = 0; (at = value.find('%', at)) != std::string::npos; ++at)
      value.replace(at, 3, 1, static_cast<char>(std::stoi(value.substr(at + 1, 2), nullptr, 16)));
    fields[field.substr(0, field.find('='))] = value;
  }
  return fields;
}

// Calls the handler for one request at a time.
class MockServer {
 public:
  using Handler = std::function<MockResponse(MockRequest&)>;

  explicit MockServer(Handler handler) : handler_(std::move(handler)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    REQUIRE(::bind(listener_, generic, size) == 0);
    REQUIRE(::listen(listener_, 64) == 0);
    REQUIRE(::getsockname(listener_, generic, &size) == 0);
    url_ = fmt::format("http://127.0.0.1:{}", ntohs(address.sin_port));
    acceptor_ = std::thread([this] {
      for (int peer = 0; (peer = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;)
        peers_.emplace_back(peer, std::thread([this, peer] { serve(peer); }));
    });
  }
  MockServer(const MockServer&) = delete;
  MockServer& operator=(const MockServer&) = delete;
  ~MockServer() {
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    ::close(listener_);
    for (auto& [peer, thread] : peers_) {
      ::shutdown(peer, SHUT_RDWR);
      thread.join();
      ::close(peer);
    }
  }

  const std::string& url() const { return url_; }

  // The next requests get these responses instead of the handler's. One with status 200 and a
  // fault lets the handler act, and spoils its response.
  void script(std::deque<MockResponse> responses) {
    const std::lock_guard lock(mutex_);
    script_ = std::move(responses);
  }

  std::vector<MockRequest> requests() const {
    const std::lock_guard lock(mutex_);
    return requests_;
  }

 private:
  static bool receive(int peer, std::string& buffer) {
    std::array<char, 65536> piece;
    const ssize_t size = ::recv(peer, piece.data(), piece.size(), 0);
    if (size > 0) buffer.append(piece.data(), static_cast<std::size_t>(size));
    return size > 0;
  }
  static void send_all(int peer, std::string_view data) {
    (void)::send(peer, data.data(), data.size(), MSG_NOSIGNAL);
  }

  static bool read_request(int peer, MockRequest& request) {
    std::string buffer;
    while (buffer.find("\r\n\r\n") == std::string::npos)
      if (!receive(peer, buffer)) return false;
    std::string head = buffer.substr(0, buffer.find("\r\n\r\n") + 2);
    request.body = buffer.substr(head.size() + 2);
    request.method = head.substr(0, head.find(' '));
    request.target = head.substr(head.find(' ') + 1, head.find(" HTTP/") - head.find(' ') - 1);
    request.path = request.target.substr(0, request.target.find('?'));
    if (request.path != request.target)
      request.query = decode_form(request.target.substr(request.path.size() + 1));
    while (!head.erase(0, head.find('\n') + 1).empty()) {
      std::string name = head.substr(0, head.find(':'));
      for (char& c : name) c = static_cast<char>(std::tolower(c));
      request.headers[name] = head.substr(name.size() + 2, head.find('\r') - name.size() - 2);
    }
    if (request.headers.contains("expect")) send_all(peer, "HTTP/1.1 100 Continue\r\n\r\n");
    while (request.body.size() < std::stoul("0" + request.headers["content-length"]))
      if (!receive(peer, request.body)) return false;
    return true;
  }

  MockResponse respond(MockRequest& request) {
    const std::lock_guard lock(mutex_);
    requests_.push_back(request);
    if (script_.empty()) return handler_(request);
    MockResponse scripted = script_.front();
    script_.pop_front();
    if (scripted.status != 200 || scripted.fault == MockResponse::Fault::none) return scripted;
    MockResponse spoilt = handler_(request);
    spoilt.fault = scripted.fault;
    return spoilt;
  }

  void serve(int peer) {
    using Fault = MockResponse::Fault;
    const int on = 1;
    ::setsockopt(peer, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    for (MockRequest request; read_request(peer, request); request = {}) {
      const MockResponse response = respond(request);
      if (response.fault == Fault::drop) break;
      if (response.fault == Fault::stall) continue;
      std::string all =
          fmt::format("HTTP/1.1 {} X\r\nContent-Length: {}\r\n{}\r\n{}", response.status,
                      response.body.size(), response.headers, response.body);
      if (response.fault == Fault::cut) all.resize(all.size() - response.body.size() / 2);
      if (response.fault == Fault::cut_headers) all.resize(all.find('\n') + 1);
      send_all(peer, all);
      if (response.fault != Fault::none) break;
    }
    ::shutdown(peer, SHUT_RDWR);
  }

  Handler handler_;
  int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::string url_;
  mutable std::mutex mutex_;
  std::deque<MockResponse> script_;
  std::vector<MockRequest> requests_;
  std::vector<std::pair<int, std::thread>> peers_;
  std::thread acceptor_;
};

inline MockResponse service_error(int status, std::string_view code,
                                  std::string_view message = "") {
  return {status,
          fmt::format("<Error><Code>{}</Code><Message>{}</Message></Error>", code, message)};
}

// One bucket called "bucket". It does not check signatures: MinIO and Azurite do.
class MockBucket {
 public:
  MockResponse operator()(MockRequest& request) {
    const bool azure = request.headers.contains("x-ms-version");
    if (request.path == "/bucket") return list(request, azure);
    if (!request.path.starts_with("/bucket/"))
      return service_error(404, azure ? "ContainerNotFound" : "NoSuchBucket");
    const std::string key = decode_form("key=" + request.path.substr(8))["key"];
    if (request.method == "PUT") {
      if (request.headers["content-md5"] != md5_of(request.body)) return {400, "InvalidDigest"};
      objects_[key] = std::move(request.body);
      return {azure ? 201 : 200};
    }
    if (request.method == "DELETE" && (objects_.erase(key) != 0 || !azure))
      return {azure ? 202 : 204};
    if (objects_.contains(key)) return {200, objects_[key]};
    return service_error(404, azure ? "BlobNotFound" : "NoSuchKey");
  }

 private:
  static std::string md5_of(const std::string& body) {
    std::array<unsigned char, 16> digest{};
    std::array<unsigned char, 25> encoded{};
    EVP_Digest(body.data(), body.size(), digest.data(), nullptr, EVP_md5(), nullptr);
    EVP_EncodeBlock(encoded.data(), digest.data(), digest.size());
    return {encoded.begin(), encoded.end() - 1};
  }

  MockResponse list(MockRequest& request, bool azure) const {
    constexpr std::string_view mark = "+/=";  // tokens need escaping
    const std::string& prefix = request.query["prefix"];
    const std::string& token = request.query[azure ? "marker" : "continuation-token"];
    auto at = objects_.lower_bound(token.starts_with(mark) ? token.substr(mark.size()) : prefix);
    const auto more = [&] { return at != objects_.end() && at->first.starts_with(prefix); };
    std::string items;
    for (int i = 0; i < 1000 && more(); ++i, ++at) {
      const std::string size = std::to_string(at->second.size());
      items += azure ? "<Blob><Name>" + at->first + "</Name><Properties><Content-Length>" + size +
                           "</Content-Length></Properties></Blob>"
                     : "<Contents><Key>" + at->first + "</Key><Size>" + size + "</Size></Contents>";
    }
    const std::string next = more() ? std::string(mark) + at->first : "";
    if (azure) {
      return {200, "\xEF\xBB\xBF<EnumerationResults><Blobs>" + items + "</Blobs><NextMarker>" +
                       next + "</NextMarker></EnumerationResults>"};
    }
    return {200,
            fmt::format("<ListBucketResult><IsTruncated>{}</IsTruncated>{}<NextContinuationToken>"
                        "{}</NextContinuationToken></ListBucketResult>",
                        more(), items, next)};
  }

  TextMap objects_;
};

// Options that see only these variables, and never the process's.
inline tier::StoreOptions options_with(TextMap variables, std::string endpoint) {
  variables.emplace("AWS_EC2_METADATA_DISABLED", "true");
  tier::StoreOptions options{.endpoint = std::move(endpoint)};
  options.retry = {4, std::chrono::milliseconds(1), std::chrono::milliseconds(4)};
  options.variable = [variables](const std::string& name) {
    return variables.contains(name) ? variables.at(name) : "";
  };
  return options;
}

inline TextMap test_keys() {
  return {{"AWS_ACCESS_KEY_ID", "testkey"},
          {"AWS_SECRET_ACCESS_KEY", "SECRET-key"},
          {"AZURE_STORAGE_ACCOUNT", "test"},
          {"AZURE_STORAGE_KEY", "SECRETAA"}};
}

inline bool mentions(const Error& error, std::string_view part) {
  UNSCOPED_INFO(error.message());
  return error.message().find(part) != std::string::npos;
}

}  // namespace varve::test
