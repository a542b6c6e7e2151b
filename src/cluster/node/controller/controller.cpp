#include "cluster/node/controller/controller.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cluster/metadata/change_rules.hpp"
#include "cluster/metadata/record_format.hpp"
#include "stream/base/invariant.hpp"

namespace varve::inline v0::cluster {
namespace {

Status not_controller() {
  return {stream::Errc::not_controller, "this node is not the controller"};
}

Status unreachable(const std::string& address, const Status& why) {
  return {stream::Errc::broker_not_available,
          fmt::format("the controller cannot reach this node at {}: {}", address, why.message)};
}

Status outdated_release(const std::string& address) {
  return {
      stream::Errc::invalid_request,
      fmt::format("the cluster has been upgraded, and uses formats that the release of varve at "
                  "{} does not know; run the release that the other nodes run",
                  address)};
}

// Executing any of the others at the wrong time could undo a later command.
bool is_repeatable(const Command& command) {
  return command.holds<command::Sync>() || command.holds<command::Register>();
}

Done<Response<Outcome>> with_refusal(Status refusal, Done<Response<Outcome>> done) {
  return [refusal = std::move(refusal), done = std::move(done)](Response<Outcome> response) {
    if (response.status.ok()) response.status = refusal;
    done(std::move(response));
  };
}

}  // namespace

void Controller::set_leadership(std::optional<stream::Leadership> leadership) {
  leadership_ = leadership;
  wake();
  pump();
}

void Controller::execute(const std::string& from, message::Execute request,
                         Done<Response<Outcome>> done) {
  if (!leadership_) return done({not_controller()});
  const auto job = std::make_shared<Job>(Job{from, std::move(request), std::move(done)});
  if (!job->request.command.holds<command::Register>()) return enqueue(job);
  if (is_new_cluster()) survey_.start();  // this node may be the one that has not replied
  verify_release(job);
}

void Controller::verify_release(const JobPtr& job) {
  const auto use = [this, job](const Response<NodeRelease>& release) {
    job->level = release_in(release).value_or(NodeRelease()).level;
    const NodeRecord& node = job->request.command.get<command::Register>().node;
    const NodeRecord* const known = core_.metadata->node_at(node.address);
    if (known != nullptr && known->directory == node.directory) return enqueue(job);
    if (job->level != 0) return verify_directory(job);
    job->done({unreachable(job->from, release.status)});
  };
  core_.send(job->from, message::AskVersion{}, core_.node_timeout(), use);
}

// A new directory is accepted only if it is what the cluster reaches at its address.
void Controller::verify_directory(const JobPtr& job) {
  const auto check = [this, job](const Response<Greeting>& greeting) {
    if (!greeting.status.ok()) return job->done({unreachable(job->from, greeting.status)});
    if (greeting.value.boot == job->request.command.get<command::Register>().boot)
      return enqueue(job);
    job->done({{stream::Errc::duplicate_broker_registration,
                fmt::format("another node is running at {}; give this one an address of its own",
                            job->from)}});
  };
  core_.send(job->from, message::Hello{}, core_.node_timeout(), check);
}

void Controller::enqueue(const JobPtr& job) {
  constexpr std::size_t jobs_max = 10'000;
  if (jobs_.size() >= jobs_max)
    return job->done(
        {{stream::Errc::broker_not_available, "the controller has too many requests"}});
  jobs_.push_back(job);
  if (!is_repeatable(job->request.command)) confirm(job);
  pump();
}

// A command that arrives after its sender has given up, or has got its outcome, is dropped. The job
// keeps its place in the queue meanwhile, so nothing that was requested later can precede it.
void Controller::confirm(const JobPtr& job) {
  job->confirming = true;
  const auto use = [this, job](const Response<bool>& awaited) {
    job->confirming = false;
    if (!awaited.status.ok()) {
      job->obstacle = unreachable(job->from, awaited.status);
    } else if (!awaited.value) {
      job->obstacle = {stream::Errc::request_timed_out, "the command has expired"};
    }
    pump();
  };
  core_.send(job->from, message::IsAwaited{job->request.id}, core_.node_timeout(), use);
}

void Controller::wake() {
  if (!leadership_ || std::exchange(wake_posted_, true)) return;
  core_.post_after(core_.tick(), [this] {
    wake_posted_ = false;
    maintenance_due_ = true;
    if (leadership_ && core_.metadata->cluster() &&
        core_.metadata->level() < stream::protocol_level_latest)
      survey_.start();
    pump();
  });
}

void Controller::tick() {
  healer_.tick(leads());
  if (leads() && healer_.is_due()) pump();
  // Only an entry that an old copy of a node's directory lacks can expose that copy.
  if (leadership_ && core_.ready && !writing_ && core_.metadata->nodes().size() > 1 &&
      Clock::now() - written_at_ > 10 * core_.options.election)
    write({{put(LevelRecord{core_.metadata->level()})}}, nullptr);
}

void Controller::pump() {
  if (!leadership_) {
    for (const JobPtr& job : std::exchange(jobs_, {})) job->done({not_controller()});
    return;
  }
  if (writing_ || !found() || restore() || raise_level_min() || raise_level()) return;
  if (core_.ready && std::exchange(maintenance_due_, false)) {
    if (Plan plan = planner().maintain(core_.options.auto_moves_max); !plan.changes.empty())
      return write(std::move(plan), nullptr);
  }
  if (heal()) return;
  while (!writing_ && !jobs_.empty() && !jobs_.front()->confirming) {
    if (awaits_survey()) return survey_.start();
    const JobPtr job = std::move(jobs_.front());
    jobs_.pop_front();
    job->obstacle.ok() ? start(*job) : job->done({job->obstacle});
  }
}

// Returns true once the cluster is founded. It starts at the level of its initial nodes.
bool Controller::found() {
  if (core_.metadata->cluster()) return true;
  if (core_.identity.founders.empty() || survey_.is_running()) return false;
  if (!std::exchange(founders_surveyed_, true)) {
    survey_.start();
    return false;
  }
  Plan plan = planner().found(core_.identity.founders);
  const std::uint32_t level = survey_.take().value_or(CommonLevel{0}).level;
  if (level == 0) plan.changes.push_back(new_cluster_entry());
  plan.changes.push_back(put(LevelRecord{std::max(level, stream::protocol_level_floor)}));
  write(std::move(plan), nullptr);
  return false;
}

bool Controller::is_new_cluster() const {
  if (core_.metadata->level() != stream::protocol_level_floor) return false;
  const auto table = replica_.table();
  const KeyValue entry = new_cluster_entry();
  return table && table->get(entry.key) == entry.value;
}

// Returns true if it has begun to write the plan of a declared restore, which precedes all else.
bool Controller::restore() {
  Changes plan = core_.ready ? Changes() : core_.local.restore_plan();
  const auto table = replica_.table();
  if (plan.empty() || (table && table->get(plan.back().key) == plan.back().value)) return false;
  write({std::move(plan)}, nullptr);
  return true;
}

// Returns true if it has begun a write.
bool Controller::raise_level() {
  const std::optional<CommonLevel> common = survey_.take();
  if (!common) return false;
  if (awaits_survey()) {
    const JobPtr job = std::move(jobs_.front());
    jobs_.pop_front();
    job->supported = *common;
    start(*job);
    return true;
  }
  const bool is_new = common->level != 0 && is_new_cluster();
  Plan plan;
  if (common->level > core_.metadata->level() && (is_new || !common->is_held))
    plan = Planner::raise_level(common->level);
  if (is_new) plan.changes.push_back({new_cluster_entry().key});
  if (plan.changes.empty()) return false;
  write(std::move(plan), nullptr);
  return true;
}

// Whether the next job is FinishUpgrade. No node registers between its survey and its write.
bool Controller::awaits_survey() const {
  if (jobs_.empty()) return false;
  const Job& next = *jobs_.front();
  return !next.confirming && next.obstacle.ok() &&
         next.request.command.holds<command::FinishUpgrade>();
}

// Returns true if it has begun a write. No node may register before that has ended. StartGate has
// made sure that no running node is below the floor.
bool Controller::raise_level_min() {
  ClusterRecord cluster = *core_.metadata->cluster();
  const std::uint32_t level = std::max(core_.metadata->level(), stream::protocol_level_floor);
  if (cluster.level_min >= level) return false;
  Plan plan = level > core_.metadata->level() ? Planner::raise_level(level) : Plan();
  cluster.level_min = level;
  plan.changes.push_back(put(cluster));
  write(std::move(plan), nullptr);
  return true;
}

// Returns true if it has begun a write.
bool Controller::heal() {
  if (!healer_.is_due()) return false;
  Plan plan = healer_.plan(observations());
  if (plan.changes.empty()) return false;
  write(std::move(plan), [this](const Response<Outcome>& response) {
    if (response.status.ok()) healer_.count(response.value.result);
  });
  return true;
}

// Even without changes there is a write. It confirms that no other node has become the controller.
void Controller::start(Job& job) {
  const std::uint64_t id = job.request.id;
  const NodeRecord* const sender = core_.metadata->node_at(job.from);
  const NodeId sender_id = sender != nullptr ? sender->id : -1;
  if (auto first = find_receipt(sender_id, id))
    return write({{}, first->value.result}, with_refusal(first->status, std::move(job.done)));
  if (job.level != 0 && job.level < stream::protocol_level_latest) survey_.invalidate();
  if (job.level != 0 && job.level < core_.metadata->level())
    return write({}, with_refusal(outdated_release(job.from), std::move(job.done)));

  Observations seen = observations();
  seen.supported = job.supported;
  auto planned =
      Planner(*core_.metadata, core_.broker.options, std::move(seen)).plan(job.request.command);
  const Status status = planned ? Status() : stream::to_status(planned.error());
  Plan plan = std::move(planned).value_or(Plan());
  const Receipt receipt{id, plan.result};
  if (!is_repeatable(job.request.command)) {
    // Also of a refusal: a second copy of the command must not succeed where the first has failed.
    plan.changes.push_back({receipt_key(sender_id, id), encode_record(receipt, status)});
  }
  write(std::move(plan), with_refusal(status, std::move(job.done)));
}

std::optional<Response<Outcome>> Controller::find_receipt(NodeId sender, std::uint64_t id) const {
  const auto table = replica_.table();
  if (!table) return std::nullopt;
  Receipt receipt;
  Status status;
  if (const auto own = table->get(receipt_key(sender, id));
      own && decode_record(*own, receipt, status) && receipt.command == id)
    return Response<Outcome>{std::move(status), {0, receipt.result}};
  return std::nullopt;
}

void Controller::write(Plan plan, Done<Response<Outcome>> done) {
  writing_ = true;
  const std::string_view broken = find_broken_rule(*core_.metadata, plan.changes);
  const auto valid = stream::check_invariant(core_.broker, metadata_folder, broken.empty(), broken);
  Changes changes = with_stored_addresses(std::move(plan.changes), core_.identity.relocation);
  if (!changes.empty()) written_at_ = Clock::now();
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
  if (!valid) return finish({stream::to_status(valid.error())});
  const auto table = replica_.table();
  if (!table) return finish({not_controller()});
  table->write(*leadership_, std::move(changes),
               [finish, source = table.get(), result = plan.result](Status status) {
                 const Outcome outcome{status.ok() ? source->position() : 0, result};
                 finish({std::move(status), outcome});
               });
}

Observations Controller::observations() const {
  Observations seen;
  seen.is_usable = [this](NodeId node) {
    return !gossip_.is_down(node) && !gossip_.has_ended(node) && !gossip_.sheds_work(node);
  };
  seen.is_alive = [this](NodeId node) { return gossip_.is_alive(node); };
  seen.is_down = [this](NodeId node) { return gossip_.is_down(node); };
  seen.report = [this](const GroupId& group) {
    const Gossip::Hint* const hint = gossip_.leader(group);
    return hint != nullptr ? &hint->report : nullptr;
  };
  seen.replicas_max = [this](NodeId node) { return gossip_.replicas_max(node); };
  seen.on_full = [this](const Status& why) { core_.broker.capacity.report_refusal(why); };
  seen.random = [this] { return core_.broker.options.environment->random(); };
  seen.random_uuid = [this] { return core_.broker.random_uuid(); };
  return seen;
}

void Controller::log(const PlanEvent& event) const {
  const stream::Context& broker = core_.broker;
  const LogField topic{"topic", event.topic};
  const std::int64_t number = event.number;
  if (event.name == "cluster_upgraded") {
    broker.log(LogLevel::info, event.name, {{"level", number}});
  } else if (event.topic.empty()) {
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
