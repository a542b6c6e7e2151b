#include "raft/consensus/node_links.hpp"

#include <algorithm>

namespace varve::inline v0::raft {

NodeLinks::Link& NodeLinks::link_to(const std::string& address) {
  Link& link = links_[address];
  if (link.own.session == 0) link.own.session = ++last_session_;
  return link;
}

std::uint64_t NodeLinks::linger_until_ms() const {
  constexpr std::uint64_t unused_timeouts = 10;
  return ports_.now_ms() + unused_timeouts * timeout_ms_;
}

// The new session makes the other node reset its end too, so it needs no notices.
void NodeLinks::reset(Link& link) noexcept {
  if (!std::exchange(link.up, false)) return;
  while (!link.attached.empty()) link.attached.begin()->second.sleeper->wake();
  link.woken.clear();
  link.own.session = ++last_session_;
}

void NodeLinks::disconnect(const std::string& address) noexcept {
  if (const auto link = links_.find(address); link != links_.end()) reset(link->second);
}

void NodeLinks::tick() {
  const std::uint64_t now_ms = ports_.now_ms();
  for (auto& [address, link] : links_) {
    if (now_ms - link.heard_ms >= timeout_ms_) reset(link);
    if (!link.attached.empty()) link.needed_until_ms = linger_until_ms();
  }
  std::erase_if(links_, [&](const auto& one) {
    return now_ms >= std::max(one.second.needed_until_ms, one.second.asked_until_ms);
  });
  for (auto& [address, link] : links_) {
    ++link.own.sequence;
    Pulse pulse{Pulse::current_version, link.own, link.received, now_ms < link.needed_until_ms};
    for (const auto& [log, entry] : link.woken) pulse.woken.push_back(log);
    ports_.send(address, encode(std::move(pulse)));
  }
}

void NodeLinks::receive(const std::string& address, Bytes message) {
  Pulse pulse;
  Decoder decoder(message);
  decoder(pulse);
  if (!decoder.ok() || pulse.version != Pulse::current_version) return;
  Link& link = link_to(address);
  if (pulse.needed) link.asked_until_ms = linger_until_ms();
  if (pulse.stamp.session != link.own.peer_session) {
    reset(link);
    link.own.peer_session = pulse.stamp.session;
    link.received = 0;
  }
  if (pulse.stamp.sequence <= link.received) return;
  link.received = pulse.stamp.sequence;
  for (const std::string& log : pulse.woken)
    if (const auto found = link.attached.find(log); found != link.attached.end())
      found->second.sleeper->wake();

  // Only a new acknowledgement shows that both directions work.
  if (pulse.stamp.peer_session != link.own.session) return;
  if (pulse.acknowledged <= link.acknowledged) return;
  link.acknowledged = pulse.acknowledged;
  link.heard_ms = ports_.now_ms();
  link.up = true;
  std::erase_if(link.woken,
                [&](const auto& one) { return one.second.sequence <= link.acknowledged; });
}

std::optional<LinkStamp> NodeLinks::stamp(const std::string& address) {
  Link& link = link_to(address);
  link.needed_until_ms = linger_until_ms();
  return link.up ? std::optional(link.own) : std::nullopt;
}

bool NodeLinks::is_current(const std::string& address, const LinkStamp& stamp) const noexcept {
  const auto found = links_.find(address);
  if (found == links_.end()) return false;
  const Link& link = found->second;
  return link.up && stamp.session == link.own.peer_session &&
         stamp.peer_session == link.own.session && stamp.sequence >= link.received;
}

void NodeLinks::attach(const std::string& address, const std::string& log, Sleeper& sleeper) {
  link_to(address).attached[log] = {&sleeper};
}

void NodeLinks::detach(const std::string& address, const std::string& log) noexcept {
  const auto found = links_.find(address);
  if (found == links_.end()) return;
  Link& link = found->second;
  if (auto entry = link.attached.extract(log))
    link.woken.insert(std::move(entry)).position->second = {nullptr, link.own.sequence + 1};
}

std::uint64_t NodeLinks::silence_ms(const std::string& address) const noexcept {
  return ports_.now_ms() - links_.find(address)->second.heard_ms;
}

}  // namespace varve::inline v0::raft
