#include "cluster/controller/controller.hpp"

#include <utility>

#include <fmt/format.h>

#include "cluster/metadata/record_format.hpp"

namespace varve::inline v0::cluster {
namespace {

Status not_controller() {
  return {stream::Errc::not_controller, "this node is not the controller"};
}

}  // namespace

void Controller::set_leadership(std::optional<stream::Leadership> leadership) {
  leadership_ = leadership;
  wake();
  pump();
}

void Controller::execute(message::Execute request, Done<Response<Outcome>> done) {
  if (!leadership_) return done({not_controller()});
  if (const auto* joining = std::get_if<command::Register>(&request.command)) {
    const command::Register node = *joining;
    const NodeRecord* const known = core_.metadata->node_at(node.node.address);
    if (known == nullptr || known->directory != node.node.directory)
      return verify({std::move(request), std::move(done)}, node);
  }
  enqueue({std::move(request), std::move(done)});
}

// A new directory is accepted only if it is what the cluster reaches at its address.
void Controller::verify(Job job, const command::Register& node) {
  const auto check = [this, job = std::move(job), node](const Response<Greeting>& greeting) {
    const std::string& address = node.node.address;
    if (!greeting.status.ok()) {
      return job.done({{stream::Errc::broker_not_available,
                        fmt::format("the controller cannot reach this node at {}: {}", address,
                                    greeting.status.message)}});
    }
    if (greeting.value.boot == node.boot) return enqueue(job);
    job.done({{stream::Errc::duplicate_broker_registration,
               fmt::format("another node is running at {}; give this one an address of its own",
                           address)}});
  };
  core_.send(node.node.address, message::Hello{}, core_.node_timeout(), check);
}

void Controller::enqueue(Job job) {
  constexpr std::size_t jobs_max = 10'000;
  if (jobs_.size() >= jobs_max)
    return job.done({{stream::Errc::broker_not_available, "the controller has too many requests"}});
  jobs_.push_back(std::move(job));
  pump();
}

void Controller::wake() {
  if (!leadership_ || std::exchange(wake_posted_, true)) return;
  core_.post_after(core_.tick(), [this] {
    wake_posted_ = false;
    maintenance_due_ = true;
    pump();
  });
}

void Controller::pump() {
  if (!leadership_) {
    for (const Job& job : std::exchange(jobs_, {})) job.done({not_controller()});
    return;
  }
  if (writing_) return;
  if (!core_.metadata->cluster()) {
    if (!core_.identity.founders.empty()) write(planner().found(core_.identity.founders), nullptr);
    return;
  }
  if (core_.ready && std::exchange(maintenance_due_, false)) {
    if (Plan plan = planner().maintain(); !plan.changes.empty())
      return write(std::move(plan), nullptr);
  }
  if (jobs_.empty()) return;
  Job job = std::move(jobs_.front());
  jobs_.pop_front();
  start(std::move(job));
}

// Even without changes there is a write. It confirms that no other node has become the controller.
void Controller::start(Job job) {
  const std::string key = receipt_key(job.request.id);
  const auto table = replica_.table();
  const auto stored = table ? table->get(key) : std::nullopt;
  if (Receipt old; stored && decode_record(*stored, old) && old.command == job.request.id)
    return write({{}, old.result}, std::move(job.done));
  auto plan = planner().plan(job.request.command);
  if (!plan) {
    return write({}, [refusal = stream::to_status(plan.error()),
                      done = std::move(job.done)](Response<Outcome> response) {
      if (response.status.ok()) response.status = refusal;
      done(std::move(response));
    });
  }
  if (!plan->changes.empty())
    plan->changes.push_back({key, encode_record(Receipt{job.request.id, plan->result})});
  write(*std::move(plan), std::move(job.done));
}

void Controller::write(Plan plan, Done<Response<Outcome>> done) {
  writing_ = true;
  Changes changes = std::move(plan.changes);
  const auto finish = core_.on_strand<Response<Outcome>>(
      [this, events = std::move(plan.events), done = std::move(done)](Response<Outcome> response) {
        writing_ = false;
        if (response.status.code == stream::Errc::not_coordinator)
          response.status = not_controller();
        if (response.status.ok())
          for (const PlanEvent& event : events) log(event);
        if (response.status.code == stream::Errc::not_controller && !replica_.table())
          leadership_.reset();
        if (done) done(std::move(response));
        pump();
      });
  const auto table = replica_.table();
  if (!table) return finish({not_controller()});
  table->write(*leadership_, std::move(changes),
               [finish, source = table.get(), result = plan.result](Status status) {
                 const Outcome outcome{status.ok() ? source->position() : 0, result};
                 finish({std::move(status), outcome});
               });
}

Planner Controller::planner() const {
  Observations seen;
  seen.is_usable = [this](NodeId node) { return !gossip_.is_down(node) && !gossip_.is_full(node); };
  seen.is_alive = [this](NodeId node) { return gossip_.is_alive(node); };
  seen.is_down = [this](NodeId node) { return gossip_.is_down(node); };
  seen.report = [this](const GroupId& group) {
    const Gossip::Hint* const hint = gossip_.leader(group);
    return hint != nullptr ? &hint->report : nullptr;
  };
  seen.random = [this] { return core_.broker.options.environment->random(); };
  seen.random_uuid = [this] { return core_.broker.random_uuid(); };
  return {*core_.metadata, core_.broker.options, std::move(seen)};
}

void Controller::log(const PlanEvent& event) const {
  const stream::Context& broker = core_.broker;
  const LogField topic{"topic", event.topic};
  const std::int64_t number = event.number;
  if (event.topic.empty()) {
    broker.log(LogLevel::info, event.name, {{"node", number}, {"address", event.detail}});
  } else if (event.name == "topic_created") {
    broker.log(LogLevel::info, event.name, {topic, {"partitions", number}});
  } else if (event.name == "topic_deleted") {
    broker.log(LogLevel::info, event.name, {topic});
  } else {
    broker.log(event.name == "partition_recovered" ? LogLevel::warn : LogLevel::info, event.name,
               {topic, {"partition", number}, {"nodes", event.detail}});
  }
}

}  // namespace varve::inline v0::cluster
