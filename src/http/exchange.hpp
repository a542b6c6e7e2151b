// Exchange: one HTTP request and its response.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/call.hpp"
#include "http/event_stream.hpp"
#include "http/message.hpp"

namespace varve::inline v0::http {

// The settings that only the HTTP server has.
struct Site {
  std::vector<std::string> hosts{};    // in lower case
  std::vector<std::string> origins{};  // likewise
  bool accepts_short_hosts = false;    // names without a dot
  std::function<std::string()> metrics{};
  std::unique_ptr<common::Worker> metrics_worker{};
};

class Exchange final : public Call {
 public:
  // What the connection sends.
  struct Output {
    std::string head{};
    std::string body{};
    std::shared_ptr<EventStream> events{};
  };

  // `wake` is called when there is an `output`, and when the request is admitted.
  Exchange(Context& shared, const Site& settings, auth::Principal who, std::function<void()> wake);

  void respond(Response response);
  void respond(unsigned status, const Json& body);
  void respond(std::shared_ptr<EventStream> events);
  void fail(const Failure& failure) override;

  // Lets the connection read the body and then call `handler`.
  void admit();

  // A variable of the route's path, such as "topic".
  std::string variable(std::string_view key) const { return find_value(variables, key).value(); }
  std::optional<std::string> parameter(std::string_view key) const {
    return find_value(query, key);
  }
  std::optional<std::int64_t> number(std::string_view key, std::int64_t min,
                                     std::int64_t max) const;

  const Site& site;
  Request request{};
  NamedValues variables{};
  NamedValues query{};            // '+' is a space, as URL libraries write it
  NamedValues query_with_plus{};  // '+' is itself, as people type it in a time zone or a name
  void (*handler)(Exchange&) = nullptr;
  bool admitted = false;
  bool is_read = false;  // to its end; otherwise the response closes the connection
  bool has_login_body = false;
  std::string session_token{};  // if one has identified the caller
  std::string_view challenge = R"(Basic realm="varve", charset="UTF-8")";  // of status 401
  NamedValues response_headers{};
  std::optional<Output> output{};

 private:
  void end_event_stream(const Failure& failure);
  std::string head_of(unsigned status, const std::string& content_headers);

  const std::function<void()> wake_;
};

}  // namespace varve::inline v0::http
