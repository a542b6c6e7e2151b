#include "http/json_connection.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace varve::inline v0::http {
namespace {

constexpr std::size_t running_calls_max = 256;
constexpr std::size_t unsent_bytes_max = 64 << 10;
constexpr std::size_t login_line_bytes_max = 8 << 10;
constexpr std::size_t line_read_bytes = 16 << 10;
constexpr std::size_t pipeline_read_bytes = 64 << 10;  // the writes of one read share a sync

}  // namespace

JsonConnection::JsonConnection(Context& context, std::shared_ptr<net::Stream> socket,
                               std::string default_topic)
    : Connection(context, std::move(socket)),
      default_topic_(std::move(default_topic)),
      turn_(context.next_turn++),
      line_lease_(context.request_memory) {}

void JsonConnection::advance() {
  std::vector<std::shared_ptr<JsonCall>> writes;
  run_lines(writes);
  if (!waiting_) parser_.reset();
  JsonCall::append_all(std::move(writes));
}

// Runs the lines that have arrived, and collects the writes among them.
void JsonConnection::run_lines(std::vector<std::shared_ptr<JsonCall>>& writes) {
  for (send_replies(); !closing_; send_replies()) {
    if (waiting_) {
      if (waiting_->runs_alone && !running_.empty()) return;
      const auto call = running_.emplace_back(std::exchange(waiting_, nullptr));
      call->step([&] { call->run(); });
      if (call->awaits_append()) writes.push_back(call);
    } else if (!can_take_line()) {
      return;
    } else if (!take_line()) {
      return await_input();
    }
  }
}

void JsonConnection::send_replies() {
  std::string replies;
  const bool was_closing = closing_;
  while (!closing_ && !running_.empty() && running_.front()->is_finished()) {
    const std::shared_ptr<JsonCall> call = std::move(running_.front());
    running_.pop_front();
    if (call->name == "login") principal_ = call->caller.principal;
    if (replies.empty())
      replies = std::move(call->reply);
    else
      replies += call->reply;
    // tick() may never find a client idle that keeps sending.
    closing_ = call->closes || (running_.empty() && call->caller.is_revoked());
  }
  send(std::move(replies));
  if (closing_ && !was_closing) socket_->close_after_writes("");
  if (!context_.security.needs_login(principal_)) socket_->trust();
}

bool JsonConnection::can_take_line() const {
  if (context_.stopping || socket_->queued_bytes() > unsent_bytes_max) return false;
  return running_.empty() || (running_.size() < running_calls_max && !running_.back()->runs_alone &&
                              !running_.back()->closes);
}

bool JsonConnection::take_line() {
  const std::size_t end = input_.find('\n', searched_);
  searched_ = std::min(end, input_.size());
  const auto line = std::string_view(input_).substr(line_begin_, searched_ - line_begin_);
  if (!check_line(line)) return true;
  if (end == std::string::npos) return false;
  line_begin_ = ++searched_;
  line_lease_.reset();
  receiving_ = false;
  if (line.find_first_not_of(" \t\r") == std::string_view::npos) return true;
  socket_->clear_deadline();
  waiting_ = make_call();
  if (!parser_) parser_.emplace();
  waiting_->step([&] { waiting_->parse(*parser_, line, default_topic_); });
  return true;
}

// The rest of a refused line must not be taken for a request, so the connection closes.
bool JsonConnection::check_line(std::string_view line) {
  const std::size_t size = line.size();
  const std::size_t limit = context_.security.needs_login(principal_)
                                ? login_line_bytes_max
                                : context_.limits.request_bytes_max;
  try {
    refuse_wide_request(line);
    if (size > limit)
      throw Failure(413, "request_too_large", fmt::format("a line may have {} bytes", limit));
    lease_or_refuse(line_lease_, *context_.request_memory, size - line_lease_.bytes());
    return true;
  } catch (const Failure& failure) {
    waiting_ = make_call();
    waiting_->closes = true;
    waiting_->fail(failure);
    return false;
  }
}

void JsonConnection::await_input() {
  if (is_busy()) return;
  const bool is_pipelined = input_.size() >= line_read_bytes && line_begin_ > 0;
  searched_ -= line_begin_;
  input_.erase(0, std::exchange(line_begin_, 0));
  if (input_.empty()) {
    socket_->set_deadline(context_.limits.idle_timeout, "idle");
  } else if (!std::exchange(receiving_, true)) {
    socket_->set_deadline(context_.limits.transfer_timeout, "the line took too long");
  }
  read_more(is_pipelined ? pipeline_read_bytes : line_read_bytes, !input_.empty());
}

std::shared_ptr<JsonCall> JsonConnection::make_call() {
  return std::make_shared<JsonCall>(context_, principal_, turn_, waker());
}

}  // namespace varve::inline v0::http
