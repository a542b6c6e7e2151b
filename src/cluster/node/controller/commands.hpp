// Commands: sends commands to whichever node is the controller.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "cluster/node/base/metadata_replica.hpp"
#include "cluster/node/base/node_core.hpp"

namespace varve::inline v0::cluster {

class Commands {
 public:
  // `controller` returns its address, or nothing if none is known.
  Commands(NodeCore& core, MetadataReplica& replica, std::function<std::string()> controller)
      : core_(core), replica_(replica), controller_(std::move(controller)) {}

  // Retries for Options::request_timeout, and takes effect at most once. It completes when this
  // node's metadata shows the outcome.
  void submit(Command command, Done<Response<Outcome>> done);

  bool awaits(std::uint64_t id) const { return pending_.contains(id); }

  // Fails all commands, also later ones.
  void close(const Status& reason);

 private:
  struct Pending {
    Command command{};
    Done<Response<Outcome>> done{};
    stream::Executor::Timer deadline{};
    std::string obstacle{};
    bool was_sent = false;
  };

  void attempt(std::uint64_t id);
  void retry(std::uint64_t id, std::string obstacle);
  void on_response(std::uint64_t id, const Response<Outcome>& response);
  void finish(std::uint64_t id, Response<Outcome> response);

  NodeCore& core_;
  MetadataReplica& replica_;
  const std::function<std::string()> controller_;
  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t next_id_ = core_.boot;
  Status closed_;
};

}  // namespace varve::inline v0::cluster
