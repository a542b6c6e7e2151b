#include "cluster/node/cluster_catalog.hpp"

#include <algorithm>

#include "stream/share/queue_topics.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::cluster {

void ClusterCatalog::submit(Command command, Done<Status> done) {
  agent_.submit(std::move(command), [done = std::move(done)](Response<Outcome> response) {
    done(std::move(response.status));
  });
}

// Until the node is ready, it cannot know that a topic does not exist.
void ClusterCatalog::resolve_topic(const std::string& name, bool create,
                                   Done<stream::TopicResult> done) {
  if (cluster()->ready) return Catalog::resolve_topic(name, create, std::move(done));
  submit(command::Sync{}, [this, name, create, done = std::move(done)](Status status) {
    if (!status.ok()) return done({std::move(status)});
    Catalog::resolve_topic(name, create, done);
  });
}

// A node of an earlier release could not open a topic with a setting that it does not know.
void ClusterCatalog::alter_config(stream::AlterConfigRequest request, Done<Status> done) {
  if (std::ranges::count(request.changes, stream::finished_jobs_setting,
                         &stream::ConfigChange::name) != 0) {
    if (Status status = stream::check_queue_level(*this, stream::finished_jobs_setting);
        !status.ok())
      return done(std::move(status));
  }
  agent_.alter_config(std::move(request), std::move(done));
}

void ClusterCatalog::create_topic(stream::CreateTopicRequest request,
                                  Done<stream::TopicResult> done) {
  if (Status status = stream::check_topic_name(request.name); !status.ok())
    return done({std::move(status)});
  apply_declaration(request);
  if (request.config.contains(stream::finished_jobs_setting)) {
    if (Status status = stream::check_queue_level(*this, stream::finished_jobs_setting);
        !status.ok())
      return done({std::move(status)});
  }
  const auto use = [this, request, done = std::move(done)](const Response<Outcome>& response) {
    if (!response.status.ok()) return done({response.status});
    if (!request.validate_only) {
      return agent_.await_leaders(
          request.name, [done, name = request.name](stream::TopicPtr topic) {
            done({topic ? Status() : stream::unknown_topic(name), std::move(topic)});
          });
    }
    std::size_t count = request.assignments.size();
    if (count == 0) {
      count = request.partitions == -1 ? options().default_partitions
                                       : static_cast<std::size_t>(request.partitions);
    }
    const auto factor = static_cast<std::uint32_t>(response.value.result);
    const stream::PartitionMetadata unplaced{-1, 0, NodeIds(factor, -1), {}, factor};
    done({{},
          std::make_shared<const stream::TopicMetadata>(stream::TopicMetadata{
              request.name, {}, std::vector(count, unplaced), request.config})});
  };
  agent_.submit(std::move(request), use);
}

void ClusterCatalog::add_partitions(std::string name, std::int32_t total, bool validate_only,
                                    Done<Status> done) {
  place_partitions({std::move(name), total, {}, validate_only}, done);
}

void ClusterCatalog::place_partitions(const stream::PlacePartitionsRequest& request,
                                      const Done<Status>& done) {
  const auto use = [this, name = request.topic, validate_only = request.validate_only,
                    done](Status status) {
    if (!status.ok() || validate_only) return done(std::move(status));
    agent_.await_leaders(name, [done](const stream::TopicPtr&) { done({}); });
  };
  if (request.assignments.empty())
    return submit(command::AddPartitions{request.topic, request.total, request.validate_only}, use);
  submit(request, use);
}

std::optional<std::string> ClusterCatalog::get(std::string_view key) const {
  const auto table = agent_.table();
  return table ? table->get(key) : std::nullopt;
}

std::vector<KeyValue> ClusterCatalog::scan(std::string_view prefix) const {
  const auto table = agent_.table();
  return table ? table->scan(prefix) : std::vector<KeyValue>();
}

void ClusterCatalog::write_values(std::string space, std::vector<KeyValue> changes,
                                  Done<Status> done) {
  std::vector<KeyValue> checked = changes;
  if (Status refused = stream::prepare_values(space, checked); !refused.ok())
    return done(std::move(refused));
  submit(command::WriteValues{std::move(space), std::move(changes)}, std::move(done));
}

}  // namespace varve::inline v0::cluster
