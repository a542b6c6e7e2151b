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
#include "raft/node/shared.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::raft {

struct Node::Impl {
  explicit Impl(NodeOptions options) : shared(std::move(options)) {}
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {
    if (!thread) return;
    net::insist([this] {
      asio::post(shared.io, [this] {
        detail::guarded([this] { shared.close(); });
        shared.io.stop();  // whatever is still being waited for
      });
    });
    thread.reset();
  }

  void start() {
    shared.start();
    const auto run = [this] {
      const detail::ThreadRoleScope role(detail::ThreadRole::replicator);
      for (;;) {
        try {
          shared.run();
          return;
        } catch (const std::exception&) {
          // For want of memory, or of what asio needs of the system. It is tried again: messages
          // get lost, too.
        }
      }
    };
    thread = detail::ServiceThread::start("varve-raft", run).value();
  }

  Shared shared;
  asio::executor_work_guard<asio::io_context::executor_type> work{shared.io.get_executor()};
  std::unique_ptr<detail::ServiceThread> thread;
};

namespace {

Result<void> check_limits(const NodeOptions& options) {
  constexpr std::uint32_t write_threads_max = 1024;
  if (options.write_threads > write_threads_max)
    return Error(Errc::invalid_argument,
                 "NodeOptions::write_threads must be at most " + std::to_string(write_threads_max));
  const std::pair<const char*, std::uint64_t> limits[] = {
      {"write_threads", options.write_threads},
      {"window_bytes", options.window_bytes},
      {"scrub_bytes_per_second", options.scrub_bytes_per_second},
      {"catch_ups_max", options.catch_ups_max},
      {"connections_max", options.connections_max}};
  for (const auto& [name, value] : limits)
    if (value == 0)
      return Error(Errc::invalid_argument,
                   std::string("NodeOptions::") + name + " must be at least 1");
  return {};
}

}  // namespace

Result<void> check_options(const NodeOptions& options) {
  if (options.heartbeat.count() < 1)
    return Error(Errc::invalid_argument, "NodeOptions::heartbeat must be at least 1 ms");
  if (options.election < 2 * options.heartbeat)
    return Error(Errc::invalid_argument,
                 "NodeOptions::election must be at least twice NodeOptions::heartbeat");
  if (auto valid = check_limits(options); !valid) return valid.error();
  if (auto valid = check_name("NodeOptions::cluster", options.cluster); !valid)
    return valid.error();
  if (auto valid = net::check_address("NodeOptions::listen", options.listen, 0); !valid)
    return valid.error();
  if (!options.address.empty())
    if (auto valid = net::check_address("NodeOptions::address", options.address); !valid)
      return valid.error();
  return {};
}

Result<Node> Node::start(NodeOptions options) {
  if (auto valid = check_options(options); !valid) return valid.error();
  try {
    // Threads and connections are this process's. What a child of it has is a copy, and stays as it
    // is.
    const std::shared_ptr<Impl> impl(new Impl(std::move(options)), [](const Impl* one) {
      if (::getpid() != one->shared.process) return;
      std::unique_ptr<const Impl> last(one);
      if (detail::thread_role() == detail::ThreadRole::replicator) detail::dispose_later(last);
    });
    if (auto listening = impl->shared.mesh.listen(); !listening) return listening.error();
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

const std::string& Node::address() const& noexcept { return impl_->shared.mesh.address(); }

std::shared_ptr<Replicator> Node::replicator(std::string log, Origin origin) {
  return std::make_shared<Group>(std::shared_ptr<Shared>(impl_, &impl_->shared), std::move(log),
                                 std::move(origin));
}

NodeControl::NodeControl(const Node& node) : shared_(node.impl_, &node.impl_->shared) {}

}  // namespace varve::inline v0::raft
