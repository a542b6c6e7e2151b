#include "cluster/node/controller/commands.hpp"

#include <utility>

namespace varve::inline v0::cluster {

void Commands::submit(Command command, Done<Response<Outcome>> done) {
  constexpr std::size_t pending_max = 10'000;
  if (!closed_.ok()) return done({closed_});
  if (pending_.size() >= pending_max)
    return done({{stream::Errc::request_timed_out, "too many requests wait for the controller"}});
  const std::uint64_t id = ++next_id_;
  const auto expire = [this, id] {
    const auto found = pending_.find(id);
    if (found != pending_.end())
      finish(id, {{stream::Errc::request_timed_out, found->second.obstacle}});
  };
  const auto deadline = core_.executor.at(Clock::now() + core_.options.request_timeout,
                                          [this, expire] { core_.post(expire); });
  pending_[id] = {std::move(command), std::move(done), deadline};
  attempt(id);
}

void Commands::attempt(std::uint64_t id) {
  const auto found = pending_.find(id);
  if (found == pending_.end()) return;
  if (!core_.ready) return retry(id, "this node has not joined its cluster yet");
  // Its receipt would replace that of a command which may still be sent again.
  if (id - pending_.begin()->first >= receipt_slots)
    return retry(id, "too many requests wait for the controller");
  const std::string controller = controller_();
  if (controller.empty())
    return retry(id, "there is no controller, which needs a majority of the metadata voters");
  found->second.obstacle = "the controller has not replied; the request may still take effect";
  found->second.was_sent = true;
  core_.send(controller, message::Execute{id, found->second.command}, 2 * core_.node_timeout(),
             [this, id](const Response<Outcome>& response) { on_response(id, response); });
}

void Commands::retry(std::uint64_t id, std::string obstacle) {
  Pending& pending = pending_.at(id);
  // An earlier attempt may have got through.
  if (!pending.was_sent) pending.obstacle = std::move(obstacle);
  core_.post_after(core_.tick() / 2, [this, id] { attempt(id); });
}

void Commands::on_response(std::uint64_t id, const Response<Outcome>& response) {
  const auto found = pending_.find(id);
  if (found == pending_.end()) return;
  const stream::Errc code = response.status.code;
  if (code == stream::Errc::not_controller || code == stream::Errc::request_timed_out ||
      code == stream::Errc::broker_not_available || code == stream::Errc::inconsistent_cluster_id)
    return retry(id, response.status.message);
  found->second.obstacle =
      response.status.ok()
          ? "the controller has stored the change, but this node's metadata lags; check its disk"
          : response.status.message;
  replica_.await(response.value.position, core_.options.request_timeout,
                 [this, id, response](const Status& reached) {
                   if (reached.ok()) finish(id, response);
                 });
}

void Commands::finish(std::uint64_t id, Response<Outcome> response) {
  const auto entry = pending_.extract(id);
  if (!entry) return;
  core_.executor.cancel(entry.mapped().deadline);
  entry.mapped().done(std::move(response));
}

void Commands::close(const Status& reason) {
  closed_ = reason;
  while (!pending_.empty()) finish(pending_.begin()->first, {reason});
}

}  // namespace varve::inline v0::cluster
