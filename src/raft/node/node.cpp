#include "varve/raft/node.hpp"

#include <unistd.h>

#include <asio/executor_work_guard.hpp>
#include <asio/post.hpp>
#include <exception>
#include <system_error>
#include <utility>

#include "net/address.hpp"
#include "net/insist.hpp"
#include "raft/node/check_name.hpp"
#include "raft/node/group.hpp"
#include "raft/node/node_control.hpp"
#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::raft {

struct Node::Impl {
  explicit Impl(NodeOptions with)
      : options(std::move(with)),
        mesh(io, options,
             [this](const std::string& address, const Envelope& envelope, Bytes payload,
                    const std::shared_ptr<PeerConnection>& reply) {
               handle(address, envelope, payload, reply);
             }),
        shared{io, mesh, reader, options, groups} {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {
    if (!thread) return;
    net::insist([this] {
      asio::post(io, [this] {
        mesh.close();
        io.stop();  // whatever is still being waited for
      });
    });
    thread.reset();
  }

  void start() {
    tick();
    const auto run = [this] {
      for (;;) {
        try {
          io.run();
          return;
        } catch (const std::exception&) {
          // For want of memory, or of what asio needs of the system. It is tried again: messages
          // get lost, too.
        }
      }
    };
    thread = detail::ServiceThread::start("varve-raft", run).value();
  }

  void tick() {
    next_tick = std::max(next_tick + options.heartbeat, std::chrono::steady_clock::now());
    ticker.expires_at(next_tick);
    ticker.async_wait([this](const asio::error_code& error) {
      if (error) return;
      tick();  // first: whatever happens now, there is a next one
      mesh.tick();
      for (const auto& [log, group] : groups) group->tick();
    });
  }

  void handle(const std::string& address, const Envelope& envelope, Bytes payload,
              const std::shared_ptr<PeerConnection>& reply) {
    const auto group = groups.find(envelope.log);
    if (envelope.kind != Kind::ask) {
      if (group != groups.end() && !address.empty())
        group->second->handle(address, envelope, payload);
      return;
    }
    const auto answer = [reply](Answer what) {
      reply->write(encode(Envelope{Kind::answer, {}, 0, 0}), encode(std::move(what)));
    };
    Ask ask;
    Decoder decoder(payload);
    decoder(ask);
    if (group == groups.end() || !decoder.done())
      return answer({static_cast<std::int32_t>(Errc::invalid_argument),
                     mesh.address() + " has no log '" + envelope.log + "' open",
                     {}});
    group->second->ask(ask, answer);
  }

  const NodeOptions options;
  asio::io_context io{1};
  asio::executor_work_guard<asio::io_context::executor_type> work{io.get_executor()};
  asio::steady_timer ticker{io};
  std::chrono::steady_clock::time_point next_tick = std::chrono::steady_clock::now();
  std::map<std::string, Group*> groups;
  net::Worker reader;
  Mesh mesh;
  Shared shared;
  std::unique_ptr<detail::ServiceThread> thread;
};

Result<Node> Node::start(NodeOptions options) {
  if (options.heartbeat.count() < 1)
    return Error(Errc::invalid_argument, "NodeOptions::heartbeat must be at least 1 ms");
  if (options.election < 2 * options.heartbeat)
    return Error(Errc::invalid_argument,
                 "NodeOptions::election must be at least twice NodeOptions::heartbeat");
  if (auto valid = check_name("NodeOptions::cluster", options.cluster); !valid)
    return valid.error();
  if (auto valid = net::check_address("NodeOptions::listen", options.listen, 0); !valid)
    return valid.error();
  if (!options.address.empty())
    if (auto valid = net::check_address("NodeOptions::address", options.address); !valid)
      return valid.error();
  try {
    // Threads and connections are this process's. What a child of it has is a copy, and stays as it
    // is.
    const std::shared_ptr<Impl> impl(new Impl(std::move(options)), [](const Impl* one) {
      if (::getpid() == one->shared.process) delete one;
    });
    if (auto listening = impl->mesh.listen(); !listening) return listening.error();
    impl->start();
    return Node(impl);
  } catch (const std::system_error& error) {  // there are no more threads, or descriptors
    return net::to_error(error.code(), "start a node");
  }
}

Node::Node(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Node::Node(Node&&) noexcept = default;
Node& Node::operator=(Node&&) noexcept = default;
Node::~Node() = default;

const std::string& Node::address() const noexcept { return impl_->mesh.address(); }

std::shared_ptr<Replicator> Node::replicator(std::string log, Origin origin) {
  return std::make_shared<Group>(std::shared_ptr<Shared>(impl_, &impl_->shared), std::move(log),
                                 std::move(origin));
}

}  // namespace varve::inline v0::raft
