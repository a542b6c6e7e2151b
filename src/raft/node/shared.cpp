#include "raft/node/shared.hpp"

#include <sys/random.h>

#include <algorithm>
#include <system_error>

#include "net/address.hpp"
#include "raft/node/group.hpp"
#include "raft/node/once.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::size_t vote_threads = 2;  // so that votes are stored while all writers are busy
constexpr std::size_t extra_vote_threads_max = 64;
constexpr std::size_t read_threads = 2;

void write_reply(PeerConnection& connection, std::uint64_t id, Result<Payload> reply) {
  const std::int32_t code = reply ? 0 : number_of(reply.error().code());
  if (!reply) {
    const Bytes why = bytes(reply.error().context());
    reply = Payload(why.begin(), why.end());
  }
  if (!connection.write(encode(reply_envelope(id, code)), *std::move(reply)))
    connection.close("the peer does not read its replies");
}

void run_jobs_soon(asio::io_context& io, net::Mailbox& mailbox) {
  asio::post(io, [&mailbox] {
    for (const auto& job : mailbox.take()) detail::guarded(job);
  });
}

}  // namespace

std::uint64_t random_bits() noexcept {
  std::uint64_t bits = 0;
  while (::getrandom(&bits, sizeof bits, 0) != sizeof bits) {
  }
  return bits;
}

Shared::Shared(NodeOptions with)
    : options(std::move(with)),
      writers("varve-write", options.write_threads, vote_threads, extra_vote_threads_max,
              [this] { inbox->wake(); }),
      readers("varve-read", read_threads, 0),
      mesh(
          io, options,
          [this](const std::string& address, const Envelope& envelope, Bytes payload,
                 const std::shared_ptr<PeerConnection>& connection) {
            handle(address, envelope, payload, connection);
          },
          [this](const std::string& address) { peer_gone(relocation.stored(address)); }),
      links({steady_ms,
             [this](const std::string& address, std::vector<std::byte> pulse) {
               mesh.send(relocation.current(address), {Kind::pulse}, std::move(pulse));
             }},
            static_cast<std::uint64_t>(options.election.count()), random_bits()),
      replies_(std::make_shared<net::Mailbox>([this] { run_jobs_soon(io, *replies_); })),
      wake_(std::make_shared<const BatchHooks::Call>([woken = inbox] { woken->wake(); })) {}

void Shared::start() {
  caller.identify(mesh.greeting(), [this](CallTarget target, Payload request, Respond respond) {
    serve(mesh.address(), target, std::move(request), std::move(respond));
  });
  schedule_tick(std::chrono::steady_clock::now() + options.heartbeat);
}

void Shared::run() {
  const BatchHooks::Call turn = [this] { io.run_one(); };
  while (!io.stopped()) run_turn != nullptr ? run_turn(turn) : turn();
}

void Shared::close() {
  replies_->close();
  inbox->close();
  mesh.close();
  caller.close();
  lookups_.clear();
}

void Shared::dispatch_writes_soon() {
  if (dispatch_posted_) return;
  asio::post(io, [this] {
    dispatch_posted_ = false;
    writers.dispatch();
  });
  dispatch_posted_ = true;
}

// ---- time --------------------------------------------------------------------------------------

void Shared::schedule_tick(std::chrono::steady_clock::time_point at) {
  ticker_.expires_at(at);
  ticker_.async_wait([this, at](const asio::error_code& error) {
    if (error) return;
    // First, so that there is a next tick even if this one throws.
    schedule_tick(std::max(at + options.heartbeat, std::chrono::steady_clock::now()));
    tick();
  });
}

void Shared::tick() {
  inbox->run();  // in case a wake-up has failed
  budgets.end_interval();
  mesh.tick();
  caller.tick();
  for (auto& [address, done] : std::exchange(lookups_, {})) resolve(address, std::move(done));
  links.tick();
  budgets.divide_window(ticks.entries(), [](const auto& one) { return one.window_bytes; });
  ticks.tick([](TickSchedule::Entry& one) {
    one.asleep = one.asleep ? one.group->tick_asleep() : one.group->tick();
    one.window_bytes = one.group->window_used();
  });
  resume_catch_ups();
}

void Shared::remind_soon(const std::string& log) {
  reminders_.emplace_back(log, std::chrono::steady_clock::now() + std::chrono::milliseconds(1));
  if (reminders_.size() == 1) schedule_reminders();
}

void Shared::schedule_reminders() {
  reminder_.expires_at(reminders_.front().second);
  reminder_.async_wait([this](const asio::error_code& error) {
    if (error) return;
    const auto now = std::chrono::steady_clock::now();
    for (; !reminders_.empty() && reminders_.front().second <= now; reminders_.pop_front())
      if (const auto group = groups.find(reminders_.front().first); group != groups.end())
        group->second->on_reminder();
    if (!reminders_.empty()) schedule_reminders();
  });
}

void Shared::end_catch_up(const void* replica) noexcept {
  budgets.end_catch_up(replica);
  if (!awaiting_catch_up.empty())
    detail::guarded(
        [this] { asio::post(io, [this] { resume_catch_ups(); }); });  // else tick() does
}

void Shared::resume_catch_ups() {
  for (std::size_t i = 0; i < awaiting_catch_up.size();) {
    const auto group = groups.find(awaiting_catch_up[i]);
    if (group != groups.end() &&
        !budgets.may_catch_up(steady_ms(), group->second->is_throttled())) {
      if (copy_rates.empty()) return;  // the others wait for the same places
      ++i;
      continue;
    }
    awaiting_catch_up.erase(awaiting_catch_up.begin() + static_cast<std::ptrdiff_t>(i));
    if (group != groups.end()) group->second->resume_catch_up();
  }
}

void Shared::peer_gone(const std::string& address) {
  // The other followers need a moment to notice it too, or they would refuse their votes.
  constexpr std::chrono::milliseconds grace{5};
  links.disconnect(address);
  bool led = false;
  for (const auto& [log, group] : groups) led = group->peer_gone(address) || led;
  if (led) schedule_tick(std::chrono::steady_clock::now() + std::min(grace, options.heartbeat));
}

void Shared::resolve(std::string address, NodeControl::Done<std::vector<std::string>> done) {
  if (const auto valid = net::check_address("the node's address", address); !valid)
    return done(valid.error());
  const net::Names::Name& name = mesh.dialer().names().find(address);
  if (name.is_looked_up()) return (void)lookups_.emplace_back(std::move(address), std::move(done));
  if (!name.error().empty())
    return done(
        Error(std::make_error_code(std::errc::host_unreachable), address + ": " + name.error()));
  std::vector<std::string> all;
  for (const auto& endpoint : name.endpoints()) all.push_back(net::to_text(endpoint));
  done(std::move(all));
}

// ---- incoming messages -------------------------------------------------------------------------

void Shared::handle(const std::string& address, const Envelope& envelope, Bytes payload,
                    const std::shared_ptr<PeerConnection>& connection) {
  if (envelope.kind == Kind::ask)
    return ask(envelope.log, payload, [connection](Answer answer) {
      connection->write(encode(Envelope{Kind::answer, {}, 0, 0}), encode(std::move(answer)));
    });
  if (envelope.kind == Kind::call)
    return serve(address, CallTarget{envelope.to}, Payload(payload.begin(), payload.end()),
                 [weak = std::weak_ptr(connection), id = envelope.from](Result<Payload> reply) {
                   if (const auto open = weak.lock()) write_reply(*open, id, std::move(reply));
                 });
  const std::string& stored = relocation.stored(address);
  if (envelope.kind == Kind::pulse && !address.empty()) return links.receive(stored, payload);
  if (const auto group = groups.find(envelope.log); group != groups.end() && !address.empty())
    group->second->handle(stored, envelope, payload);
}

void Shared::ask(const std::string& log, Bytes payload, const std::function<void(Answer)>& done) {
  Ask question;
  Decoder decoder(payload);
  decoder(question);
  const auto group = groups.find(log);
  if (group != groups.end() && decoder.done()) return group->second->members().ask(question, done);
  done({static_cast<std::int32_t>(Errc::invalid_argument),
        mesh.address() + " has no log '" + log + "' open",
        {}});
}

void Shared::serve(const std::string& from, CallTarget target, Payload request, Respond respond) {
  const auto finish = once<Payload>(
      Respond([replies = replies_, respond = std::move(respond)](Result<Payload> reply) {
        replies->post([respond, reply = std::move(reply)]() mutable { respond(std::move(reply)); });
      }),
      Errc::indeterminate);
  if (target == CallTarget::probe) return finish(Payload());
  if (target == CallTarget::identify)
    return ask(std::string(text(Bytes(request))), encode(Ask{Request::identify}),
               [finish](Answer answer) { finish(encode(std::move(answer))); });
  if (target != CallTarget::handler || !handler)
    return finish(Error(std::make_error_code(std::errc::resource_unavailable_try_again),
                        mesh.address() + " is not serving such requests"));
  detail::guarded([&] {
    handler(from, std::move(request), [finish](Payload reply) {
      if (reply.size() <= call_bytes_max) return finish(std::move(reply));
      finish(Error(Errc::indeterminate, "a reply of " + std::to_string(reply.size()) +
                                            " bytes exceeds the limit of " +
                                            std::to_string(call_bytes_max)));
    });
  });
}

}  // namespace varve::inline v0::raft
