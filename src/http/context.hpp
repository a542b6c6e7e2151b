// Context: what the connections and requests of one server share. For the socket thread.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <memory>
#include <string_view>

#include "common/worker.hpp"
#include "gateway/caller.hpp"
#include "gateway/topic_rules.hpp"
#include "http/page_reader.hpp"
#include "net/log_event.hpp"
#include "net/mailbox.hpp"
#include "net/memory_pool.hpp"
#include "net/rate_limit.hpp"
#include "stream/api/service.hpp"
#include "stream/search/searcher.hpp"
#include "varve/auth/listener_security.hpp"
#include "varve/http/limits.hpp"
#include "varve/stream/observer.hpp"

namespace varve::inline v0::http {

using net::SteadyClock;

struct Context {
  // Logs what clients cause at will: each event at most ten times a second.
  void report(LogLevel level, std::string_view event, std::initializer_list<LogField> fields) {
    if (event_rates.try_emplace(event, 10).first->second.try_spend(SteadyClock::now()))
      net::log_event(logger.get(), level, event, fields);
  }

  std::string_view listener{};  // "http" or "json-tcp"
  std::shared_ptr<stream::Service> service{};
  auth::ListenerSecurity security{};
  Limits limits{};
  std::shared_ptr<Logger> logger{};
  std::shared_ptr<stream::RequestObserver> observer{};

  std::shared_ptr<net::Mailbox> mailbox{};
  std::shared_ptr<net::MemoryPool> request_memory{};
  std::shared_ptr<net::MemoryPool> response_memory{};
  std::unique_ptr<common::Worker> worker{};  // parses and encodes; it never waits for the disk
  std::unique_ptr<PageReader> pages{};
  std::unique_ptr<stream::Searcher> searcher{};
  std::unique_ptr<gateway::HostRates> request_rates{};
  std::unique_ptr<gateway::TopicRules> topic_rules = std::make_unique<gateway::TopicRules>();
  std::unique_ptr<common::Worker> access_worker{};  // changes users and ACLs; starts on first use

  bool stopping = false;
  std::uint32_t next_turn = 0;  // spreads records without keys
  std::map<std::string_view, net::RateLimit> event_rates{};
};

}  // namespace varve::inline v0::http
