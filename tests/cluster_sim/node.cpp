#include "cluster_sim/node.hpp"

#include "cluster_sim/coverage.hpp"

namespace varve::cluster_sim {
namespace {

class TimelineLogger final : public Logger {
 public:
  explicit TimelineLogger(const Node& node) : node_(node) {}

  void log(const LogEvent& event) override {
    count_event(event);
    print(event);
    node_.on_event(event);
  }

 private:
  static void print(const LogEvent& event) {
    if (event.name == "invariant_violated")
      violate("the broker's invariants hold", describe(event));
    const Detail detail = event.level >= LogLevel::warn ? Detail::steps : Detail::events;
    if (shows(detail)) note(detail, describe(event));
  }

  const Node& node_;
};

}  // namespace

Node::Node(int number, const std::filesystem::path& directory)
    : disk(directory), host{.id = number, .disk = &disk} {
  options.logger = std::make_shared<TimelineLogger>(*this);
}

void Node::start() {
  host.has_power = true;
  if (is_running()) return scheduler().resume(*process_);
  if (scheduler().random().one_in(2)) disk.evict_lost_pages();
  process_ = &scheduler().start_process(host);
  scheduler().spawn(*process_, [this] {
    // As a service manager does.
    for (;; scheduler().sleep(5s)) {
      serve();
      note(Detail::steps, "cannot start: " + last_failure);
    }
  });
}

// Returns only if the broker does not become ready.
void Node::serve() {
  last_failure = "it is still opening";
  count("restart.process");
  // As its operator does. A directory that has its identity refuses it.
  if (membership && membership->peers.size() == 1) {
    const auto founded = cluster::init_cluster(disk.root(), *membership, options.cipher);
    if (!founded && founded.error() != varve::Errc::invalid_argument)
      return void(last_failure = founded.error().message());
  }
  auto opened = membership ? cluster::open_broker(disk.root(), options, *membership)
                           : stream::Broker::open(disk.root(), options);
  if (!opened) return void(last_failure = opened.error().message());
  bool is_open = true;
  simos::Thread& watching = scheduler().spawn(*process_, [&] {
    if (watcher) watcher(*opened, is_open);
  });
  for (;; scheduler().sleep(100ms)) {
    const cluster::NodeStatus status = cluster::status(*opened);
    last_failure = status.failure ? status.failure->message() : status.waiting_for;
    if (status.failure) {
      is_open = false;
      scheduler().wake(this);
      return scheduler().join(watching);
    }
    if (status.id >= 0) id = status.id;
    if (status.ready) break;
  }
  broker_ = &*opened;
  for (const Task& client : clients) {
    scheduler().spawn(*process_, [this, &client] {
      for (;; scheduler().sleep(1s)) client(*broker_);
    });
  }
  for (;; scheduler().wait(&inbox_)) {
    while (!inbox_.empty()) {
      const Task task = std::move(inbox_.front());
      inbox_.pop_front();
      task(*broker_);
    }
  }
}

void Node::post(std::uint32_t to, Task task) {
  if (to == 0 || to != session()) return;
  inbox_.push_back(std::move(task));
  scheduler().wake(&inbox_);
}

void Node::note_syncing() {
  constexpr Time margin = 1s;
  const Time now = scheduler().now();
  const bool works = answers() && !disk.has_failed && !disk.is_full && disk.sync_latency < 50ms;
  working_since_ = works ? std::min(working_since_, now) : simos::never;
  if (working_since_ < now - 3 * margin) synced_until = now - margin;
}

void Node::pause() {
  if (is_running()) process_->is_paused = true;
}

void Node::stop() {
  if (answers()) call([](stream::Broker& broker) { (void)broker.close(); });
  kill();
}

void Node::kill() {
  working_since_ = simos::never;
  broker_ = nullptr;
  inbox_.clear();
  for (const void* const thread : std::exchange(calls_, {})) scheduler().wake(thread);
  if (is_running()) scheduler().kill(*std::exchange(process_, nullptr));
}

void Node::cut_power(double keep) {
  host.has_power = false;
  kill();
  disk.cut_power(keep);
}

bool Node::call(const Task& task) {
  const std::uint32_t began_in = session();
  if (began_in == 0) return false;
  simos::Thread& thread = scheduler().spawn(*process_, [&] { task(*broker_); });
  calls_.insert(&thread);
  if (!scheduler().wait(&thread, scheduler().now() + 10min))
    violate("every call returns", fmt::format("one hangs on node {}", host.id));
  if (session() != began_in) return false;
  calls_.erase(&thread);
  scheduler().join(thread);
  return true;
}

}  // namespace varve::cluster_sim
