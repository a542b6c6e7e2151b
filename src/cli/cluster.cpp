// varve cluster: replicated logs, looked after from outside.
#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "commands.hpp"
#include "deletion.hpp"
#include "json.hpp"
#include "terminal.hpp"
#include "varve/raft/node.hpp"

namespace varve::cli {
namespace {

raft::Cluster cluster_of(const ClusterCommand& command) {
  raft::Cluster::Options options;
  options.cluster = command.cluster;
  options.timeout = command.timeout;
  options.insecure = command.insecure;
  if (!command.certificate.empty())
    options.tls = raft::Tls{command.certificate, command.key, command.authority};
  return raft::Cluster(command.address, std::move(options));
}

Exit exit_for(const Result<void>& done) { return done ? Exit::ok : fail(done.error()); }

Json member_json(const Replication::Member& member) {
  Json json = {{"id", json_of(member.id)}, {"address", json_of(member.address)},
               {"votes", member.votes},    {"leads", member.leads},
               {"lag", nullptr},           {"last_contact_seconds", nullptr},
               {"in_sync", member.in_sync}};
  if (member.lag) json["lag"] = *member.lag;
  if (member.last_contact)
    json["last_contact_seconds"] = std::chrono::duration<double>(*member.last_contact).count();
  return json;
}

using ListedReaders = Result<std::vector<ReplicaPosition>>;

std::uint64_t reader_lag(const ReplicaPosition& reader, const Replication& status) {
  return std::max(status.high_watermark, reader.offset) - reader.offset;
}

Json readers_json(const ListedReaders& readers, const Replication& status) {
  if (!readers) return nullptr;
  Json all = Json::array();
  for (const ReplicaPosition& reader : *readers)
    all.push_back({{"name", json_of(std::string_view(reader.name))},
                   {"offset", reader.offset.value},
                   {"lag", reader_lag(reader, status)}});
  return all;
}

void print_json(const Replication& status, const ListedReaders& readers, Output& output) {
  Json members = Json::array();
  for (const Replication::Member& member : status.members) members.push_back(member_json(member));
  const Json json = {{"role", to_text(status.role)},
                     {"epoch", status.epoch.value},
                     {"leader", status.leader.empty() ? Json() : json_of(status.leader)},
                     {"high_watermark", status.high_watermark.value},
                     {"members", members},
                     {"repaired", status.repaired},
                     {"differences", status.differences},
                     {"failure", status.failure ? json_of(status.failure->message()) : Json()},
                     {"readers", readers_json(readers, status)}};
  output.line(json.dump());
}

std::string member_text(const Replication::Member& member) {
  std::string text =
      fmt::format("member          {} {}", member.address, member.votes ? "votes" : "only follows");
  if (member.leads) return text + ", leads";
  if (!member.lag) return text;  // nobody knows
  text += fmt::format(", {}, lacks {} entries, ", member.in_sync ? "in sync" : "not in sync",
                      *member.lag);
  return text + (member.last_contact
                     ? fmt::format("heard of {} ms ago", member.last_contact->count())
                     : "not heard of yet");
}

void print_text(const Replication& status, const ListedReaders& readers, Output& output) {
  output.line(fmt::format("leader          {}", status.leader.empty() ? "none" : status.leader));
  output.line(fmt::format("role            {}", varve::to_text(status.role)));
  output.line(fmt::format("epoch           {}", status.epoch.value));
  output.line(fmt::format("high watermark  {}", status.high_watermark.value));
  for (const Replication::Member& member : status.members) output.line(member_text(member));
  if (readers) {
    for (const ReplicaPosition& reader : *readers)
      output.line(fmt::format("reader          {} at {}, lag {}", reader.name, reader.offset.value,
                              reader_lag(reader, status)));
  } else {
    output.line("readers         unknown: " + readers.error().message());
  }
  if (status.repaired != 0) output.line(fmt::format("repaired        {} entries", status.repaired));
  if (status.differences != 0)
    output.line(fmt::format("differences     {} stretches that two replicas have otherwise",
                            status.differences));
  if (status.failure) output.line(fmt::format("failed          {}", status.failure->message()));
}

}  // namespace

Exit run_cluster_status(const ClusterCommand& command) {
  const Result<Replication> status = cluster_of(command).status(command.log);
  if (!status) return fail(status.error());
  const ListedReaders readers = cluster_of(command).readers(command.log);
  Output output;
  command.json ? print_json(*status, readers, output) : print_text(*status, readers, output);
  return output.finish(status->leader.empty() ? Exit::error : Exit::ok);
}

Exit run_cluster_join(const ClusterCommand& command) {
  return exit_for(cluster_of(command).add(command.log, command.member));
}

Exit run_cluster_remove(const ClusterCommand& command) {
  announce(command.dry_run, fmt::format("remove member {} from log '{}'; its files stay",
                                        command.member, command.log));
  if (!command.dry_run) return exit_for(cluster_of(command).remove(command.log, command.member));
  const Result<Replication> status = cluster_of(command).status(command.log);
  if (!status) return fail(status.error());
  for (const Replication::Member& member : status->members)
    if (member.address == command.member) return Exit::ok;
  return fail(bad_value(command.member, "is not a member; see 'varve cluster status'"));
}

Exit run_cluster_remove_reader(const ClusterCommand& command) {
  const raft::Cluster cluster = cluster_of(command);
  const ListedReaders readers = cluster.readers(command.log);
  if (!readers) return fail(readers.error());
  // A mistyped name must not pass for a success.
  if (std::ranges::count(*readers, command.reader, &ReplicaPosition::name) == 0)
    return fail(bad_value(command.reader, "is not a named reader; see 'varve cluster status'"));
  announce(command.dry_run,
           fmt::format("remove reader '{}' of log '{}'; the records that it has not finished may "
                       "then be deleted",
                       command.reader, command.log));
  return command.dry_run ? Exit::ok : exit_for(cluster.remove_reader(command.log, command.reader));
}

Exit run_cluster_transfer(const ClusterCommand& command) {
  return exit_for(cluster_of(command).transfer(command.log, command.member));
}

Exit run(const RecoverCommand& command) {
  if (command.yes || command.dry_run)
    announce(command.dry_run, fmt::format("make {} the only member; entries that it lacks are lost",
                                          command.directory.string()));
  if (command.yes && !command.dry_run) {
    const Result<void> recovered = raft::recover_alone(command.directory);
    if (recovered)
      complain(
          fmt::format("{} is now the only member. Start it, then delete the directories of "
                      "the other replicas and add them as new members",
                      command.directory.string()));
    return exit_for(recovered);
  }
  const Result<raft::LastEntry> last = raft::last_entry(command.directory);
  if (!last) return fail(last.error());
  complain(fmt::format(
      "{} ends at epoch {}, entry {}. Recovery makes it the only member: entries committed after "
      "that are lost, and no other replica may restart with its old data. Run this command on each "
      "surviving replica, choose the highest epoch and then the highest entry, and add --yes there",
      command.directory.string(), last->epoch.value, last->index));
  return command.dry_run ? Exit::ok : Exit::usage;
}

}  // namespace varve::cli
