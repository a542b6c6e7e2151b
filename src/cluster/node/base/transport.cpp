#include "cluster/node/base/transport.hpp"

#include "options/checks.hpp"
#include "stream/base/event_tap.hpp"
#include "stream/base/memory_shares.hpp"
#include "stream/base/task_group.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::cluster {
namespace {

// The caller has filled in cluster::Options, so messages should name those.
Error rename_options(const Error& error) {
  std::string context = error.context();
  const std::pair<std::string_view, std::string_view> names[] = {
      {"NodeOptions::cluster", "cluster::Options::name"}, {"NodeOptions::", "cluster::Options::"}};
  for (const auto& [from, to] : names)
    for (auto at = context.find(from); at != std::string::npos; at = context.find(from))
      context.replace(at, from.size(), to);
  return {error.code(), std::move(context)};
}

// The partitions whose commits arrive together continue in one task.
void run_turn_as_group(const raft::BatchHooks::Call& turn) {
  const stream::TaskGroup group;
  turn();
}

// The controller removes replicas with every move, and the node then discards them by itself.
std::shared_ptr<Logger> replication_logger(const std::shared_ptr<Logger>& logger) {
  if (!logger) return nullptr;
  return std::make_shared<stream::EventTap>(logger, [](LogEvent& event) {
    if (event.name == "replication_removed") event.level = LogLevel::info;
  });
}

raft::NodeOptions node_options(const Options& options, std::shared_ptr<Logger> logger) {
  return {options.name,     options.listen,   options.address,   options.tls,
          options.insecure, options.election, options.heartbeat, std::move(logger)};
}

}  // namespace

Result<void> Transport::check(const Options& options) {
  return raft::check_options(node_options(options, nullptr));
}

Result<void> Transport::start(const Options& options, const stream::BrokerOptions& broker) {
  raft::NodeOptions sized = node_options(options, replication_logger(broker.logger));
  sized.window_bytes = stream::memory_share::replication.of(broker);
  auto node = raft::Node::start(std::move(sized));
  if (!node) return rename_options(node.error());
  address_ = node->address();
  control_.emplace(*node);
  control_->defer_clock_epochs();
  // Partitions are trimmed by retention, and tables repeat their state in their logs.
  control_->expect_skipped_records();
  control_->set_batch_hooks({&stream::TaskGroup::defer, &run_turn_as_group});
  node_.emplace(*std::move(node));
  return {};
}

void Transport::serve(raft::CallHandler handler) {
  if (control_) control_->serve(std::move(handler));
}

void Transport::use_clock_epochs() {
  const std::lock_guard lock(state_->mutex);
  if (control_) control_->use_clock_epochs();
}

void Transport::set_boot_time(std::int64_t boot_ms) {
  const std::lock_guard lock(state_->mutex);
  if (control_) control_->set_boot_time(boot_ms);
}

void Transport::limit_copies(raft::CopyLimits limits) {
  const std::lock_guard lock(state_->mutex);
  if (control_) control_->limit_copies(std::move(limits));
}

void Transport::relocate(const raft::Relocation& relocation) {
  std::unique_lock lock(state_->mutex);
  const auto control = control_;
  lock.unlock();  // the node's thread takes it to complete calls
  if (control) control->relocate(relocation);
}

void Transport::close() {
  if (control_) control_->set_batch_hooks({});  // no group may outlive the executors
  serve(nullptr);
  std::unique_lock lock(state_->mutex);
  const auto node = std::exchange(node_, std::nullopt);
  const auto control = std::exchange(control_, std::nullopt);
  const auto pending = std::exchange(state_->pending, {});
  state_->idle.wait(lock, [this] { return state_->running == 0; });
  lock.unlock();
  for (const auto& [id, fail] : pending) (void)detail::guarded(fail);
}

void Transport::State::finish(std::uint64_t id, const std::function<void()>& callback) {
  std::unique_lock lock(mutex);
  if (pending.erase(id) == 0) return;
  ++running;
  lock.unlock();
  (void)detail::guarded(callback);
  lock.lock();
  if (--running == 0) idle.notify_all();
}

Result<std::shared_ptr<Replicator>> Transport::replicate(std::string log,
                                                         const std::vector<Founder>& founders,
                                                         bool has_other_voters) {
  const std::lock_guard lock(state_->mutex);
  if (!control_) return closed_error();
  if (founders.empty() && has_other_voters) return control_->rejoin(std::move(log));
  if (founders.empty()) return node_->replicator(std::move(log), {.invited = true});
  raft::Founding founding;
  for (const Founder& one : founders)
    founding.members.push_back({one.member, one.address, one.votes});
  return control_->found(std::move(log), std::move(founding));
}

void Transport::call(std::string address, stream::Buffer request, Millis timeout,
                     Callback<stream::Buffer> done, std::string host) {
  run<stream::Buffer>(
      [&](const raft::NodeControl& control, auto reply) {
        control.call(std::move(address), std::move(request), timeout, std::move(reply),
                     std::move(host));
      },
      std::move(done));
}

}  // namespace varve::inline v0::cluster
