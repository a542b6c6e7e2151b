// What the requests of one server share, and what those of one connection share.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/worker.hpp"
#include "kafka/fetch_state.hpp"
#include "kafka/presence.hpp"
#include "kafka/refused_batches.hpp"
#include "kafka/reporter.hpp"
#include "kafka/share_sessions.hpp"
#include "net/mailbox.hpp"
#include "net/memory_pool.hpp"
#include "stream/api/service.hpp"
#include "stream/search/searcher.hpp"
#include "varve/auth/sasl.hpp"
#include "varve/kafka/server.hpp"

namespace varve::inline v0::kafka {

using net::connection_allowance_bytes;
using net::Lease;
using net::Mailbox;
using net::MemoryPool;

class ClientQuotas;

// Owned by the server. Callbacks never own it: the broker must not be destroyed on its own thread.
struct Context {
  Reporter reporter;
  std::shared_ptr<stream::DirectService> service{};
  ServerOptions options{};
  std::shared_ptr<ClientQuotas> quotas{};
  std::shared_ptr<Mailbox> mailbox{};
  std::shared_ptr<MemoryPool> request_memory{};
  std::shared_ptr<MemoryPool> response_memory{};
  std::unique_ptr<common::Worker> worker{};  // for changes of users and ACLs, which block
  // For the topic patterns of consumers, whose heartbeats must not wait for those changes.
  std::unique_ptr<common::Worker> matcher{};

  stream::Service* routed = nullptr;  // unlike `service`, it forwards requests to other nodes
  std::unique_ptr<ShareSessions> share_sessions{};
  std::unique_ptr<stream::Searcher> searcher{};
};

struct Session {
  enum class Login : std::uint8_t {
    none,      // no handshake yet
    tokens,    // after handshake v0: frames are bare SASL messages
    requests,  // after handshake v1: SaslAuthenticate requests
    done,
  };

  auth::Principal principal{};
  Login login = Login::none;
  std::unique_ptr<auth::SaslExchange> exchange{};
  std::optional<auth::Mechanism> mechanism{};
  std::optional<SteadyClock::time_point> expiry{};  // of the login; only then can it be repeated

  // The broker's address for this client.
  std::string advertised_host{};
  std::int32_t advertised_port = 0;

  FetchState fetch{};
  Presence presence{};
  // Of VarveWork.
  struct Work {
    std::pair<std::string, std::string> worker{};  // the queue and the member
    std::shared_ptr<stream::ShareSession> session{};
  } work{};
  RefusedBatches refused{};
  bool encrypted = false;
  std::optional<std::uint64_t> audited_backup{};
};

}  // namespace varve::inline v0::kafka
