// The raft_io and raft_fsm of libraft 0.15. No storage error ever reaches libraft, which could then
// free memory that it does not own. The replica fails instead, and sends nothing more.
#include <algorithm>
#include <cstring>
#include <utility>

#include "raft/consensus/libraft/callback_engine.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr unsigned short progress_probing = 0;  // raft_progress::state
constexpr std::size_t snapshot_bytes = 8;       // libraft needs some content

// No exception may pass through libraft. varve's code throws only std::bad_alloc.
int status_of(const auto& call) noexcept {
  try {
    return call();
  } catch (...) {
    return RAFT_NOMEM;
  }
}

// libraft leaves the unused bytes of its own entries uninitialized.
void clear_padding(const struct raft_entry& entry) {
  if (entry.type == RAFT_BARRIER) std::memset(entry.buf.base, 0, entry.buf.len);
  if (entry.type != RAFT_CHANGE) return;
  if (const auto members = decode_members(bytes_of(entry.buf)))
    std::memset(static_cast<std::byte*>(entry.buf.base) + members->bytes, 0,
                entry.buf.len - members->bytes);
}

// Returns an array of one buffer; null if there is no memory.
struct raft_buffer* make_snapshot_content() noexcept {
  auto* const buffer = static_cast<struct raft_buffer*>(raft_calloc(1, sizeof(struct raft_buffer)));
  if (buffer == nullptr) return nullptr;
  *buffer = {raft_calloc(1, snapshot_bytes), snapshot_bytes};
  if (buffer->base != nullptr) return buffer;
  raft_free(buffer);
  return nullptr;
}

void free_snapshot(struct raft_snapshot* snapshot) noexcept {
  if (snapshot == nullptr) return;
  raft_configuration_close(&snapshot->configuration);
  if (snapshot->bufs != nullptr) raft_free(snapshot->bufs->base);
  raft_free(snapshot->bufs);
  raft_free(snapshot);
}

}  // namespace

CallbackEngine& CallbackEngine::of(struct raft_io* io) noexcept {
  return *static_cast<CallbackEngine*>(io->impl);
}

void CallbackEngine::connect_io() noexcept {
  io_.version = 1;
  io_.impl = this;
  io_.init = [](struct raft_io*, raft_id, const char*) { return 0; };
  io_.close = [](struct raft_io* io, raft_io_close_cb done) { of(io).closed_ = done; };
  io_.start = [](struct raft_io* io, unsigned, raft_io_tick_cb on_tick,
                 raft_io_recv_cb on_message) {
    of(io).tick_ = on_tick;
    of(io).receive_ = on_message;
    return 0;
  };
  io_.send = [](struct raft_io* io, struct raft_io_send* request,
                const struct raft_message* message, raft_io_send_cb done) {
    return status_of([&]() -> int {
      if (!of(io).send(*message)) return RAFT_NOCONNECTION;
      // Deferred, because libraft reads the request again after this returns.
      if (done != nullptr) of(io).context_.completions.post([request, done] { done(request, 0); });
      return 0;
    });
  };
  io_.time = [](struct raft_io* io) -> raft_time { return of(io).clock_ms(); };
  io_.random = [](struct raft_io* io, int least, int greatest) {
    const auto span = static_cast<std::uint64_t>(greatest - least) + 1;
    return least + static_cast<int>(of(io).context_.host.random() % span);
  };
}

void CallbackEngine::connect_storage() noexcept {
  io_.load = [](struct raft_io* io, raft_term* last_term, raft_id* vote,
                struct raft_snapshot** snapshot, raft_index* first, struct raft_entry* entries[],
                std::size_t* count) {
    const PersistentState& state = *of(io).context_.state;
    *last_term = state.term;
    *vote = state.vote;
    *first = state.index + 1;
    return of(io).load(snapshot, entries, count);
  };
  io_.set_term = [](struct raft_io* io, raft_term later) {
    of(io).context_.state.enter_term(later);
    return 0;
  };
  io_.set_vote = [](struct raft_io* io, raft_id vote) {
    of(io).context_.state.vote_for(vote);
    return 0;
  };
  io_.append = [](struct raft_io* io, struct raft_io_append* request,
                  const struct raft_entry entries[], unsigned count, raft_io_append_cb done) {
    request->cb = done;
    try {
      of(io).store_entries(request, {entries, count});
    } catch (...) {
      of(io).context_.control.lack_memory();
    }
    return 0;
  };
  io_.truncate = [](struct raft_io* io, raft_index index) {
    return status_of([&] { return of(io).truncate_entries(index); });
  };
  io_.snapshot_put = [](struct raft_io* io, unsigned, struct raft_io_snapshot_put* request,
                        const struct raft_snapshot* snapshot, raft_io_snapshot_put_cb done) {
    return status_of([&] {
      of(io).put_snapshot(request, *snapshot, done);
      return 0;
    });
  };
  io_.snapshot_get = [](struct raft_io* io, struct raft_io_snapshot_get* request,
                        raft_io_snapshot_get_cb done) {
    of(io).context_.completions.post([io, request, done] {
      struct raft_snapshot* const made = of(io).make_snapshot();
      done(request, made, made != nullptr ? 0 : RAFT_NOMEM);
    });
    return 0;
  };
}

void CallbackEngine::connect_fsm() noexcept {
  fsm_.version = 1;
  fsm_.data = this;
  // A committed entry is already in the log.
  fsm_.apply = [](struct raft_fsm*, const struct raft_buffer*, void** result) {
    *result = nullptr;
    return 0;
  };
  fsm_.snapshot = [](struct raft_fsm* fsm, struct raft_buffer* buffers[], unsigned* count) {
    return static_cast<CallbackEngine*>(fsm->data)->take_snapshot(buffers, count);
  };
  fsm_.restore = [](struct raft_fsm*, struct raft_buffer* buffer) {
    raft_free(buffer->base);
    return 0;
  };
}

// ---- entries -----------------------------------------------------------------------------------

int CallbackEngine::load(struct raft_snapshot** snapshot, struct raft_entry** entries,
                         std::size_t* count) {
  *entries = nullptr;
  *count = 0;
  *snapshot = context_.state->index > 0 ? make_snapshot() : nullptr;
  if (context_.state->index > 0 && *snapshot == nullptr) return RAFT_NOMEM;
  if (loaded_.empty()) return 0;
  *entries = static_cast<struct raft_entry*>(raft_calloc(loaded_.size(), sizeof **entries));
  if (*entries == nullptr) {
    free_snapshot(std::exchange(*snapshot, nullptr));
    return RAFT_NOMEM;
  }
  for (OwnedEntry& entry : loaded_) {
    struct raft_entry& one = (*entries)[(*count)++];
    one.term = entry.term;
    one.type = entry.type;
    one.buf = {entry.buffer.release(), entry.buffer.size()};
  }
  return 0;
}

// libraft keeps the entries' bytes until the request completes.
void CallbackEngine::store_entries(struct raft_io_append* request,
                                   std::span<const struct raft_entry> entries) {
  appends_.push_back(request);
  std::vector<WireEntry> views;
  views.reserve(entries.size());
  for (const struct raft_entry& entry : entries) {
    if (raft_.state == RAFT_LEADER) clear_padding(entry);
    views.push_back(view_of(entry));
  }
  store(views);
}

int CallbackEngine::truncate_entries(raft_index index) {
  matching_ = std::min<std::uint64_t>(matching_, index - 1);
  if (!truncate(index) || !has(Rule::known_members)) return 0;
  // libraft would look for the earlier list in an entry that it may have released.
  struct raft_configuration earlier {};
  if (make_configuration(earlier, context_.membership.latest().members) != 0) return RAFT_NOMEM;
  std::swap(raft_.configuration, earlier);
  raft_configuration_close(&earlier);
  return 0;
}

// ---- snapshots ---------------------------------------------------------------------------------

int CallbackEngine::take_snapshot(struct raft_buffer* buffers[], unsigned* count) noexcept {
  // A snapshot must contain neither an uncommitted member list nor entries that are not stored.
  const bool changing = has(Rule::known_members) && context_.membership.latest().index > applied();
  if (changing || stored() < applied()) return RAFT_BUSY;
  *buffers = make_snapshot_content();
  *count = *buffers != nullptr ? 1 : 0;
  return *buffers != nullptr ? 0 : RAFT_NOMEM;
}

// Returns the snapshot at the state's commit position; null if there is no memory.
struct raft_snapshot* CallbackEngine::make_snapshot() const noexcept {
  auto* const made =
      static_cast<struct raft_snapshot*>(raft_calloc(1, sizeof(struct raft_snapshot)));
  if (made == nullptr) return nullptr;
  const PersistentState& state = *context_.state;
  made->index = state.index;
  made->term = state.index_term;
  made->configuration_index = state.configuration_index;
  made->bufs = make_snapshot_content();
  made->n_bufs = 1;
  if (make_configuration(made->configuration, state.members) == 0 && made->bufs != nullptr)
    return made;
  free_snapshot(made);
  return nullptr;
}

void CallbackEngine::put_snapshot(struct raft_io_snapshot_put* request,
                                  const struct raft_snapshot& snapshot,
                                  raft_io_snapshot_put_cb done) {
  note_snapshot(snapshot.index, {snapshot.configuration_index, members_of(snapshot.configuration)});
  context_.completions.post([this, request, done] {
    done(request, 0);
    const std::uint64_t index = context_.state->index;
    if (index > raft_.snapshot.trailing) tail_.trim(index - raft_.snapshot.trailing);
    resize_window();
  });
}

// ---- sending -----------------------------------------------------------------------------------

bool CallbackEngine::send_entries_of(const Member& to, const struct raft_append_entries& message) {
  const struct raft_server* const servers = raft_.configuration.servers;
  const auto* const server =
      std::find_if(servers, servers + raft_.configuration.n,
                   [&](const struct raft_server& one) { return one.id == to.id; });
  const bool probe = raft_.leader_state.progress[server - servers].state == progress_probing;
  std::vector<WireEntry> entries;
  entries.reserve(message.n_entries);
  for (unsigned i = 0; i < message.n_entries; ++i) entries.push_back(view_of(message.entries[i]));
  return send_entries(
      to, {message.term, message.prev_log_index, message.prev_log_term, message.leader_commit, {}},
      entries, probe);
}

bool CallbackEngine::send(const struct raft_message& message) {
  const Member to{message.server_id, message.server_address, MemberRole::voter};
  Outbox& outbox = context_.outbox;
  switch (message.type) {
    case RAFT_IO_APPEND_ENTRIES:
      return send_entries_of(to, message.append_entries);
    case RAFT_IO_APPEND_ENTRIES_RESULT: {
      const auto& said = message.append_entries_result;
      AppendResult result{said.term, said.rejected, said.last_log_index};
      // Later stored entries may come from another leader.
      if (result.rejected == 0 && has(Rule::acknowledge_matching))
        result.last_index =
            std::min(result.last_index, matching_term_ == said.term ? matching_ : 0);
      return send_result(to, result);
    }
    case RAFT_IO_REQUEST_VOTE: {
      const auto& said = message.request_vote;
      return outbox.send(to, RequestVote{said.term, said.last_log_index, said.last_log_term,
                                         said.disrupt_leader, said.pre_vote});
    }
    case RAFT_IO_REQUEST_VOTE_RESULT: {
      const auto& said = message.request_vote_result;
      return send_vote(to,
                       {said.term, said.vote_granted, static_cast<std::uint8_t>(said.pre_vote)});
    }
    case RAFT_IO_INSTALL_SNAPSHOT: {
      const auto& said = message.install_snapshot;
      return outbox.send(to, InstallSnapshot{said.term, said.last_index, said.last_term,
                                             said.conf_index, members_of(said.conf)});
    }
    case RAFT_IO_TIMEOUT_NOW: {
      const auto& said = message.timeout_now;
      return outbox.send(to, TimeoutNow{said.term, said.last_log_index, said.last_log_term});
    }
    default:
      return false;
  }
}

}  // namespace varve::inline v0::raft
