#include "cluster_sim/keepsakes.hpp"

#include "cluster_sim/audit.hpp"
#include "stream/api/service.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::cluster_sim {
namespace {

constexpr const char* keepsake = "keepsake";
constexpr const char* discarded = "discarded";

void require_kept(bool holds, std::string_view otherwise) {
  if (!holds) violate("state that was written once stays as it is", otherwise);
}

Result<void> write_value(stream::Service& service, const stream::KeyValue& change) {
  return stream::wait_for<stream::Status>(
             [&](const auto& done) { service.catalog().write_values(keepsake, {change}, done); })
      .result();
}

void check_catalog(const World& world, const stream::Catalog& catalog) {
  require_kept(catalog.value(keepsake, keepsake) == keepsake, "a stored value has changed");
  require_kept(!catalog.value(keepsake, discarded), "a deleted value is back");
  require_kept(!catalog.topic(discarded), "a deleted topic is back");
  for (const Topic& topic : world.features.topics) {
    const auto found = catalog.topic(topic.name);
    require_kept(found && std::ssize(found->partitions) == topic.partitions,
                 topic.name + " has changed");
    for (const auto& [name, value] : options_of(topic).config) {
      const bool is_altered = name == "write.caching" || name == "local.retention.bytes";
      require_kept(is_altered || (found->config.contains(name) && found->config.at(name) == value),
                   fmt::format("{} of {} has changed", name, topic.name));
    }
  }
}

Result<void> check_coordinator(const World& world, stream::Service& service) {
  for (const std::string group : {keepsake, discarded}) {
    const auto reply =
        service.ask(stream::FetchOffsets{group, {{world.ledger.partitions()[0].address()}}});
    VARVE_TRY(stream::Status{reply.error}.result());
    VARVE_TRY(stream::Status{reply.offsets.at(0).error}.result());
    require_kept(reply.offsets[0].metadata == (group == keepsake ? group : ""),
                 "the offset of the group " + group + " has changed");
  }
  const auto described = service.ask(stream::DescribeTransaction{keepsake});
  require_kept(described.error != stream::Errc::transactional_id_not_found,
               "a transactional id is gone");
  VARVE_TRY(stream::Status{described.error}.result());
  require_kept(described.producer != world.fenced_producer, "a fenced producer is back");
  return {};
}

}  // namespace

void store_keepsakes(World& world) {
  require_success(world, "storing the keepsakes", [&](stream::Broker& broker) -> Result<void> {
    stream::Service& service = *broker.service();
    for (const char* const name : {keepsake, discarded}) {
      VARVE_TRY(write_value(service, {name, name}));
      const stream::CommitOffsets commit{{name},
                                         {{world.ledger.partitions()[0].address(), 0, -1, name}}};
      VARVE_TRY(stream::Status{service.ask(commit).items.at(0)}.result());
    }
    world.durability.promise({Table::metadata, fmt::format("value/{0}/{0}", keepsake)});
    world.durability.promise(offset_promise(keepsake, world.ledger.partitions()[0].address(), 0));
    VARVE_TRY(write_value(service, {discarded}));
    VARVE_TRY(broker.remove_group(discarded));
    VARVE_TRY(broker.create_topic_if_missing(discarded));
    VARVE_TRY(broker.remove_topic(discarded));
    world.durability.promise(
        {.table = Table::metadata, .key = fmt::format("topic/{}", discarded), .is_deleted = true});
    const auto first = service.ask(stream::InitProducer{keepsake});
    VARVE_TRY(first.status.result());
    world.fenced_producer = first.producer;
    const auto second = service.ask(stream::InitProducer{keepsake});
    VARVE_TRY(second.status.result());
    world.durability.check_entry(producer_promise(keepsake, second.producer));
    world.durability.promise({Table::transactions, keepsake});
    return {};
  });
}

void check_keepsakes(World& world) {
  if (world.features.is_light) return;
  for (Node& node : world.nodes)
    node.call([&](stream::Broker& broker) { check_catalog(world, broker.service()->catalog()); });
  require_success(world, "reading the keepsakes", [&](stream::Broker& broker) {
    return check_coordinator(world, *broker.service());
  });
}

}  // namespace varve::cluster_sim
