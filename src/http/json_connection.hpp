// JsonConnection: reads lines of JSON and replies to them in order.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/connection.hpp"
#include "http/json_actions.hpp"

namespace varve::inline v0::http {

class JsonConnection final : public Connection {
 public:
  JsonConnection(Context& context, std::shared_ptr<net::Stream> socket, std::string default_topic);

 private:
  void advance() override;
  bool is_busy() const override { return !running_.empty() || is_sending(); }

  void run_lines(std::vector<std::shared_ptr<JsonCall>>& writes);
  void send_replies();
  bool can_take_line() const;
  bool take_line();
  bool check_line(std::string_view line);
  void await_input();
  std::shared_ptr<JsonCall> make_call();

  const std::string default_topic_;
  const std::uint32_t turn_;
  std::size_t line_begin_ = 0;  // in `input_`
  std::size_t searched_ = 0;    // `input_` has no line end between `line_begin_` and this
  net::Lease line_lease_;
  std::shared_ptr<JsonCall> waiting_;            // for the running calls to finish
  std::optional<json_form::JsonParser> parser_;  // has its request; freed after the lines of a read
  std::deque<std::shared_ptr<JsonCall>> running_;
  bool receiving_ = false;  // a line has begun, and its deadline runs
  bool closing_ = false;
};

}  // namespace varve::inline v0::http
