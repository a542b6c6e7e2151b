// Cluster: asks nodes from outside.
#include <algorithm>
#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <system_error>
#include <utility>

#include "net/address.hpp"
#include "net/socket.hpp"
#include "raft/node/peer_connection.hpp"
#include "raft/node/peer_tls.hpp"
#include "raft/protocol/envelope.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {
namespace {

// One question to one node.
class Question {
 public:
  Question(const Cluster::Options& options, SSL_CTX* tls) : options_(options), tls_(tls) {}

  Result<Answer> put(const std::string& address, const std::string& log, const Ask& ask) {
    if (const auto valid = net::check_address("the node's address", address); !valid)
      return valid.error();
    asio::error_code unknown;
    const net::Endpoints endpoints = net::look_up(address, unknown);
    if (unknown) return net::to_error(unknown, address);
    if (tls_ == nullptr && !options_.insecure)
      if (const auto allowed = allow_plain_text(endpoints); !allowed)
        return Error(Errc::invalid_argument, address + ": " + allowed.error().context());
    // No clock is made to count as far as the greatest number.
    const auto timeout = std::min<std::chrono::milliseconds>(options_.timeout, longest_wait);
    asio::steady_timer timer(io_, timeout);
    timer.async_wait([&](const asio::error_code& error) {
      if (!error) end(silence(address));
    });
    net::connect(
        io_, endpoints, timeout / static_cast<int>(endpoints.size()),
        [&](const asio::error_code& error, asio::ip::tcp::socket socket) {
          if (error)
            return end(error == asio::error::timed_out ? silence(address)
                                                       : net::to_error(error, address));
          connection_ = std::make_shared<PeerConnection>(std::move(socket), tls_);
          connection_->stream().trust();  // with time: `timer` says how long it may take
          connection_->stream().handshake(
              net::Stream::Side::client, net::split_address(address).host,
              [&](const std::string& why) {
                if (why.empty()) return talk(address, log, ask);
                end(Error(std::make_error_code(std::errc::protocol_error), address + ": " + why));
              });
        });
    io_.run();
    return *std::move(answer_);
  }

 private:
  static constexpr std::chrono::hours longest_wait{24 * 365};

  Error silence(const std::string& address) const {
    return {Errc::timed_out,
            address + (asked_ ? " has not finished the request, which may still complete"
                              : " does not respond")};
  }

  void talk(const std::string& address, const std::string& log, const Ask& ask) {
    asked_ = ask.request != Request::status;
    connection_->stream().trust();
    connection_->write(encode(Envelope{Kind::hello, {}, 0, 0}),
                       encode(Hello{protocol_version, options_.cluster, {}}));
    connection_->write(encode(Envelope{Kind::ask, log, 0, 0}), encode(ask));
    connection_->read(
        [this, address](Bytes envelope_bytes, Bytes payload) {
          Envelope envelope;
          Decoder head(envelope_bytes);
          head(envelope);
          Decoder decoder(payload);
          if (envelope.kind == Kind::refusal) {
            Refusal refusal;
            decoder(refusal);
            return end(detail::make_error(std::make_error_code(std::errc::permission_denied),
                                          address + " refused the connection: " + refusal.why,
                                          {.cause = detail::Cause::rejected}));
          }
          Answer answer;
          decoder(answer);
          if (!decoder.done())
            return end(Error(std::make_error_code(std::errc::protocol_error), address));
          end(std::move(answer));
        },
        [this, address](const std::string& why) {
          end(Error(
              std::make_error_code(std::errc::connection_reset),
              address + ": " + why +
                  (tls_ == nullptr
                       ? " (the node may require TLS certificates or be at its connection limit)"
                       : "")));
        });
  }

  void end(Result<Answer> answer) {
    if (!answer_) answer_ = std::move(answer);
    io_.stop();
  }

  const Cluster::Options& options_;
  SSL_CTX* tls_;
  asio::io_context io_{1};
  std::shared_ptr<PeerConnection> connection_;
  bool asked_ = false;  // for something that may take a while
  std::optional<Result<Answer>> answer_;
};

Result<Answer> ask_node(const Cluster::Options& options, SSL_CTX* tls, const std::string& address,
                        const std::string& log, const Ask& ask) {
  try {
    return Question(options, tls).put(address, log, ask);
  } catch (const std::system_error& error) {  // there are no more descriptors
    return net::to_error(error.code(), address);
  }
}

// Asks the node, and whoever it says leads.
Result<Answer> ask_leader(const Cluster::Options& options, std::string address,
                          const std::string& log, const Ask& ask) {
  auto tls = make_tls(options.tls);
  if (!tls) return tls.error();
  auto answer = ask_node(options, tls->get(), address, log, ask);
  constexpr int hops = 3;
  for (int hop = 0; answer && hop < hops; ++hop) {
    const std::string leader = answer->status.leader;
    const bool refused = answer->code == static_cast<std::int32_t>(Errc::not_leader);
    const bool done = !refused && ask.request != Request::status;
    if (done || leader.empty() || leader == address) break;
    address = leader;
    auto better = ask_node(options, tls->get(), address, log, ask);
    // A leader may be gone, and the others have not noticed yet: what they know is better than
    // nothing.
    if (!better && !refused) break;
    answer = std::move(better);
  }
  return answer;
}

Result<Answer> ask_about_readers(const Cluster::Options& options, const std::string& address,
                                 const std::string& log, const Ask& ask) {
  auto answer = ask_leader(options, address, log, ask);
  if (auto result = result_of(answer); !result) return result.error();
  return answer;
}

}  // namespace

Cluster::Cluster(std::string address, Options options)
    : address_(std::move(address)), options_(std::move(options)) {}

Result<Replication> Cluster::status(const std::string& log) const {
  auto answer = ask_leader(options_, address_, log, {Request::status});
  if (auto result = result_of(answer); !result) return result.error();
  return answer->status;
}

Result<void> Cluster::add(const std::string& log, const std::string& member) const {
  auto tls = make_tls(options_.tls);
  if (!tls) return tls.error();
  const auto invited = ask_node(options_, tls->get(), member, log, {Request::identify});
  if (auto result = result_of(invited); !result) return result;
  return result_of(
      ask_leader(options_, address_, log, {Request::add, invited->self, invited->is_new}));
}

Result<void> Cluster::remove(const std::string& log, const std::string& member) const {
  return result_of(ask_leader(options_, address_, log, {Request::remove, {0, member}}));
}

Result<void> Cluster::transfer(const std::string& log, const std::string& member) const {
  return result_of(ask_leader(options_, address_, log, {Request::transfer, {0, member}}));
}

Result<std::vector<ReplicaPosition>> Cluster::readers(const std::string& log) const {
  auto answer = ask_about_readers(options_, address_, log, {Request::readers});
  if (!answer) return answer.error();
  return std::move(answer->readers).value_or(std::vector<ReplicaPosition>());
}

Result<void> Cluster::remove_reader(const std::string& log, const std::string& name) const {
  const Ask ask{.request = Request::remove_reader, .reader = name};
  auto removed = result_of(ask_about_readers(options_, address_, log, ask));
  if (removed || (removed.error() != Errc::locked && removed.error() != Errc::no_space))
    return removed;
  return detail::advised(removed.error(), ", then try again");  // the node's text names the remedy
}

}  // namespace varve::inline v0::raft
