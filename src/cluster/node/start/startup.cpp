#include "cluster/node/start/startup.hpp"

#include <algorithm>
#include <charconv>
#include <set>

#include <fmt/format.h>

#include "options/checks.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {
namespace {

Error bad_start(std::string why) { return {varve::Errc::invalid_argument, std::move(why)}; }

Result<void> check_identity(const NodeCore& core) {
  const Identity& identity = core.identity;
  const std::string directory = core.broker.volume->describe();
  if (identity.importing)
    return bad_start("the import of " + directory + " was interrupted; run it again");
  if (identity.removed) {
    return bad_start(fmt::format(
        "{} belongs to node {}, which was removed from its cluster; to add the node again, start "
        "it with an empty directory",
        directory, identity.node));
  }
  if (identity.is_member() && identity.name != core.options.name) {
    return bad_start(fmt::format("{} belongs to the cluster '{}', not '{}'", directory,
                                 identity.name, core.options.name));
  }
  if (identity.is_member() || !core.options.peers.empty() || !core.options.join.empty()) return {};
  return bad_start(directory +
                   " belongs to no cluster yet; give it the founding nodes (--peers, "
                   "Options::peers) or a node to join (--join, Options::join), or found a cluster "
                   "of one node (`varve node init`, cluster::init_cluster)");
}

Result<void> check_own_address(const NodeCore& core) {
  const Identity& identity = core.identity;
  const std::vector<std::string>& peers = core.options.peers;
  if (identity.is_member() && identity.address != core.address()) {
    return bad_start(fmt::format(
        "{} belongs to node {} at {}, and cannot be used at {}; a new node needs an empty "
        "directory, not a copy. If the whole cluster has moved, run `varve node readdress` first",
        core.broker.volume->describe(), identity.node, identity.address, core.address()));
  }
  if (peers.empty() || std::find(peers.begin(), peers.end(), core.address()) != peers.end())
    return {};
  return bad_start(fmt::format(
      "the peers do not include this node's address, {}; list it, advertise the address that is "
      "listed, or use --join (Options::join) to add a node",
      core.address()));
}

// Two copies of one directory would vote under the same ids. If the node listens on its own address,
// taking the port has ruled that out.
Result<void> check_address_is_free(const Options& options) {
  if (options.address.empty() || options.address == options.listen) return {};
  const auto reply = raft::call_node(options.address, encode_request({{}, message::Hello{}}),
                                     {options.name, options.tls, options.insecure, Millis(1000)});
  if (!reply) return {};
  return Error(stream::Errc::duplicate_broker_registration,
               fmt::format("another node is running at {}; stop it, or give this node an address "
                           "and a directory of its own",
                           options.address));
}

}  // namespace

Result<void> check_address(std::string_view what, const std::string& address, bool any_port) {
  const std::size_t colon = address.rfind(':');
  const char* const end = address.data() + address.size();
  std::uint16_t port = 0;
  if (colon != std::string::npos && colon > 0 && address.size() <= 300 &&
      address.find_first_of(" \t\r\n,/") == std::string::npos) {
    const auto parsed = std::from_chars(address.data() + colon + 1, end, port);
    if (parsed.ec == std::errc() && parsed.ptr == end && (any_port || port != 0)) return {};
  }
  return bad_start(fmt::format("{} is '{:.300}'; it must be HOST:PORT", what, address));
}

Result<void> check_options(const Options& options) {
  VARVE_TRY(check_address("listen", options.listen, true));
  if (!options.address.empty()) VARVE_TRY(check_address("address", options.address));
  if (!options.peers.empty() && !options.join.empty())
    return bad_start("peers and nodes to join are alternatives; give a node one of them, not both");
  if (options.name.empty() || options.name.size() > 255)
    return bad_start("name must have 1 to 255 bytes");
  constexpr std::size_t addresses_max = 64;
  if (options.peers.size() + options.join.size() > addresses_max)
    return bad_start(fmt::format("{} must list at most 64 nodes; more can join later",
                                 options.join.empty() ? "peers" : "join"));
  std::set<std::string> listed;
  for (const std::string& peer : options.peers) {
    VARVE_TRY(check_address("peers: an entry", peer));
    if (!listed.insert(peer).second) return bad_start("peers: " + peer + " is listed twice");
  }
  for (const std::string& seed : options.join) VARVE_TRY(check_address("join: an entry", seed));
  if (options.rack.size() > 255 ||
      std::any_of(options.rack.begin(), options.rack.end(),
                  [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }))
    return bad_start("rack must have at most 255 bytes, and no control characters");
  const std::pair<const char*, Millis> times[] = {{"election", options.election},
                                                  {"balance_delay", options.balance_delay},
                                                  {"request_timeout", options.request_timeout},
                                                  {"handover_timeout", options.handover_timeout},
                                                  {"heal_after", options.heal_after},
                                                  {"rebalance_after", options.rebalance_after}};
  for (const auto& [name, time] : times) {
    if (time < Millis(0) || time > std::chrono::hours(24))
      return bad_start(fmt::format("cluster::Options::{} must be between zero and 24 hours", name));
  }
  if (options.snapshot_spread < Millis(0) || options.snapshot_spread > std::chrono::hours(1))
    return bad_start("snapshot_spread must be between zero and one hour");
  if (options.heal_nodes_max == 0) return bad_start("heal_nodes_max must be at least 1");
  if (options.auto_moves_max == 0 || options.auto_moves_max > 1000)
    return bad_start("auto_moves_max must be between 1 and 1000");
  if (options.auto_move_bytes_per_second != 0 && options.auto_move_bytes_per_second < 1024)
    return bad_start("auto_move_bytes_per_second must be at least 1024, or 0 for no limit");
  return {};
}

Result<void> check_node_options(const Options& options) {
  VARVE_TRY(check_options(options));
  return Transport::check(options);
}

std::string fixed_address(const Options& options) {
  if (!options.address.empty()) return options.address;
  const bool any_host = options.listen.find_first_not_of("0.:[]") > options.listen.rfind(':');
  return any_host || !check_address("", options.listen) ? std::string() : options.listen;
}

Result<void> claim_directory(NodeCore& core) {
  stream::Volume& volume = *core.broker.volume;
  const bool is_known = volume.open(stream::node_folder, false).has_value();
  if (is_known) {
    VARVE_TRY(core.local.open());
    VARVE_TRY_ASSIGN(core.identity, core.local.identity());
  }
  if (core.identity.directory == 0 && volume.open(single_node_folder, false)) {
    return bad_start(volume.describe() +
                     " belongs to a single-node broker; import it first (`varve node import`, "
                     "cluster::import_broker), or use an empty directory");
  }
  if (!core.identity.is_member() && volume.open(metadata_folder, false)) {
    return lost_local_state(
        fmt::format("{}/{} is missing or empty", volume.describe(), stream::node_folder));
  }
  VARVE_TRY(check_identity(core));
  VARVE_TRY(check_address_is_free(core.options));
  VARVE_TRY(core.transport.start(core.options, core.broker.options));
  VARVE_TRY(check_own_address(core));
  if (!is_known) VARVE_TRY(core.local.open());
  if (core.identity.directory != 0) return {};
  core.identity.directory = core.broker.options.environment->random() | 1;
  return core.local.store(core.identity);
}

void release_directory(const NodeCore& core) {
  (void)core.broker.reserve.release(*core.broker.volume);
  (void)core.broker.volume->remove(stream::node_folder);
}

}  // namespace varve::inline v0::cluster
