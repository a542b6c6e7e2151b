// What libraft asks of its surroundings: storing and loading entries, terms and votes, and sending
// messages.
#include <algorithm>
#include <cstring>
#include <tuple>
#include <utility>

#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {
namespace {

// A command's bytes: u32 records, u32 zero, u64 check of the body, the body.
constexpr std::size_t command_head_bytes = 16;

// The most that a message to a follower which is only being asked where it stands carries of
// entries, and any other.
constexpr std::size_t probe_bytes = 64u << 10;
constexpr std::size_t message_bytes = 1u << 20;

constexpr unsigned short probing = 0;  // raft_progress::state

Bytes bytes_of(const struct raft_buffer& buffer) noexcept {
  return {static_cast<const std::byte*>(buffer.base), buffer.len};
}

// The batch that a command is, which has a head.
ReplicaEntry batch_of(std::uint64_t term, Bytes command) noexcept {
  ReplicaEntry batch{{static_cast<std::uint32_t>(term)}, 0, 0, command.subspan(command_head_bytes)};
  std::memcpy(&batch.records, command.data(), sizeof batch.records);
  std::memcpy(&batch.check, command.data() + 8, sizeof batch.check);
  return batch;
}

std::uint32_t records_of(const struct raft_entry& entry) noexcept {
  const bool is_batch = entry.type == RAFT_COMMAND && entry.buf.len >= command_head_bytes;
  return is_batch ? batch_of(entry.term, bytes_of(entry.buf)).records : 0;
}

// libraft does not clear what its own entries do not need: each replica would store other bytes.
void clear_padding(const struct raft_entry& entry) {
  if (entry.type == RAFT_BARRIER) std::memset(entry.buf.base, 0, entry.buf.len);
  if (entry.type != RAFT_CHANGE) return;
  const auto members = decode_members(bytes_of(entry.buf));
  if (members)
    std::memset(static_cast<std::byte*>(entry.buf.base) + members->bytes, 0,
                entry.buf.len - members->bytes);
}

}  // namespace

EntryBuffer::EntryBuffer(const ReplicaEntry& batch) {
  const bool own = batch.records == 0;
  const Bytes body = own ? batch.body.subspan(own_head_bytes) : batch.body;
  const std::size_t head = own ? 0 : command_head_bytes;
  size_ = head + body.size();
  memory_.reset(raft_malloc(std::max<std::size_t>(size_, 1)));
  if (!memory_) throw std::bad_alloc();
  auto* const at = static_cast<std::byte*>(memory_.get());
  if (!own) {
    std::memset(at, 0, head);
    std::memcpy(at, &batch.records, sizeof batch.records);
    std::memcpy(at + 8, &batch.check, sizeof batch.check);
  }
  if (!body.empty()) std::memcpy(at + head, body.data(), body.size());
}

struct Replica::Io {
  static Replica& of(struct raft_io* io) noexcept { return *static_cast<Replica*>(io->impl); }

  // Nothing that varve's code throws, which can only be for want of memory, passes through
  // libraft's.
  template <class Call>
  static int guarded(Call&& call) noexcept {
    try {
      return call();
    } catch (...) {
      return RAFT_NOMEM;
    }
  }

  static void connect_io(Replica& replica) noexcept {
    struct raft_io& io = replica.io_;
    io = {};
    io.version = 1;
    io.impl = &replica;
    io.init = [](struct raft_io*, raft_id, const char*) { return 0; };
    io.close = [](struct raft_io* self, raft_io_close_cb done) { of(self).closed_ = done; };
    io.load = [](struct raft_io* self, raft_term* term, raft_id* vote,
                 struct raft_snapshot** snapshot, raft_index* start, struct raft_entry* entries[],
                 std::size_t* count) {
      return guarded([&] { return of(self).load(term, vote, snapshot, start, entries, count); });
    };
    io.start = [](struct raft_io* self, unsigned, raft_io_tick_cb tick, raft_io_recv_cb receive) {
      of(self).tick_ = tick;
      of(self).receive_ = receive;
      return 0;
    };
    io.set_term = [](struct raft_io* self, raft_term term) {
      of(self).state_.enter(term);
      of(self).keeper_.promised();
      return 0;  // see keep()
    };
    io.set_vote = [](struct raft_io* self, raft_id vote) {
      of(self).state_.vote = vote;
      of(self).keeper_.promised();
      return 0;
    };
    io.send = [](struct raft_io* self, struct raft_io_send* request,
                 const struct raft_message* message, raft_io_send_cb done) {
      return guarded([&] { return of(self).send(request, *message, done); });
    };
    io.append = [](struct raft_io* self, struct raft_io_append* request,
                   const struct raft_entry entries[], unsigned count, raft_io_append_cb done) {
      request->cb = done;
      try {
        of(self).store(request, entries, count);
      } catch (...) {
        of(self).lack_memory();
      }
      return 0;  // see keep()
    };
    io.truncate = [](struct raft_io* self, raft_index index) {
      return guarded([&] { return of(self).truncate(index); });
    };
    io.snapshot_put = [](struct raft_io* self, unsigned, struct raft_io_snapshot_put* request,
                         const struct raft_snapshot* snapshot, raft_io_snapshot_put_cb done) {
      return guarded([&] { return of(self).put_snapshot(request, *snapshot, done); });
    };
    io.snapshot_get = [](struct raft_io* self, struct raft_io_snapshot_get* request,
                         raft_io_snapshot_get_cb done) {
      return guarded([&] { return of(self).get_snapshot(request, done); });
    };
    io.time = [](struct raft_io* self) -> raft_time { return of(self).host_.now_ms(); };
    io.random = [](struct raft_io* self, int least, int greatest) {
      const auto span = static_cast<std::uint64_t>(greatest - least) + 1;
      return least + static_cast<int>(of(self).host_.random() % span);
    };
  }

  static void connect_fsm(Replica& replica) noexcept {
    struct raft_fsm& fsm = replica.fsm_;
    fsm = {};
    fsm.version = 1;
    fsm.data = &replica;
    // What was committed is in the log already.
    fsm.apply = [](struct raft_fsm*, const struct raft_buffer*, void** result) {
      *result = nullptr;
      return 0;
    };
    fsm.snapshot = [](struct raft_fsm* self, struct raft_buffer* buffers[], unsigned* count) {
      return static_cast<Replica*>(self->data)->snapshot(buffers, count);
    };
    fsm.restore = [](struct raft_fsm*, struct raft_buffer* buffer) {
      raft_free(buffer->base);
      return 0;
    };
  }
};

void Replica::connect() noexcept {
  Io::connect_io(*this);
  Io::connect_fsm(*this);
}

// Others hear nothing more of this replica until its state is written down, and what is stored
// because of it comes after it. Where libraft hears of a failure it may free what it does not own.
// So it never does: the replica has failed, and tells nobody anything any more.
void Replica::keep() {
  if (!keeper_.queue(state_)) return;
  const auto written = std::make_shared<StateKeeper::Written>();
  host_.keep([this, written] { *written = keeper_.write_next(); },
             [this, written] {
               if (failure_) return;
               if (written->result || written->result.error() != Errc::no_space)
                 note_written(*written);
               else  // until then nothing is promised, and nothing stored
                 keep_again_ms_ = host_.now_ms() + full_disk_ms;
               settle();
             });
}

// Writes the state down before anything that is stored from now on, and before anybody hears more.
void Replica::keep_first() {
  keeper_.promised();
  keep();
}

void Replica::note_written(const StateKeeper::Written& written) {
  if (!written.result) return fail(written.result.error());
  keeper_.note(written);
  checkpoint_ = written.point;
  log_.release(checkpoint_);
  if (!keeper_.keeps_promises()) return;
  // A candidate that has heard of a leader since may not have any more what it would say that it
  // has.
  for (HeldBack& one : std::exchange(held_back_, {}))
    if (one.term == raft_.current_term && one.role == raft_.state)
      (void)host_.send(one.to, std::move(one.message));
  // It has until now been a candidate for itself only.
  if (started_ && raft_.state == RAFT_CANDIDATE) raft_.election_timer_start = host_.now_ms();
}

// The commit index is written down only now and then. An old one only means that a restart reads
// more of the log.
bool Replica::checkpoint_is_due(std::uint64_t bytes) const noexcept {
  return state_.index - checkpoint_.index >= 8 * settings_.window_entries ||
         bytes >= 8 * settings_.window_bytes;
}

// That everything up to there is committed, as a restart is to know it.
void Replica::note_committed() {
  note_committed(applied_, configurations_.empty() ? Configuration{} : configurations_.front());
}

void Replica::note_committed(std::uint64_t index, Configuration members) {
  const Tail::Entry& last = *tail_.find(index);
  state_.index = index;
  state_.index_term = last.term;
  state_.offset = last.end_offset;
  state_.configuration_index = members.index;
  state_.members = std::move(members.members);
}

// Retention may only have what a restart does not need, and soon, also of a log that nobody appends
// to any more.
void Replica::checkpoint_if_due() {
  const std::uint64_t now_ms = host_.now_ms();
  if (now_ms - checkpoint_ms_ < settings_.checkpoint_every_ms) return;
  checkpoint_ms_ = now_ms;
  // What others have may not be stored here yet.
  if (applied_ <= checkpoint_.index || raft_.last_stored < applied_) return;
  note_committed();
  keeper_.changed();
  checkpoint_bytes_ = tail_.find(applied_)->total_bytes;
}

bool Replica::tell(const Member& to, std::vector<std::byte> message) {
  constexpr std::size_t held_back_max = 1000;
  if (failure_) return true;
  if (keeper_.keeps_promises()) return host_.send(to, std::move(message));
  if (held_back_.size() == held_back_max) return false;
  held_back_.push_back({to, std::move(message), raft_.current_term, raft_.state});
  return true;
}

// ---- loading -----------------------------------------------------------------------------------

int Replica::load(raft_term* term, raft_id* vote, struct raft_snapshot** snapshot,
                  raft_index* start, struct raft_entry** entries, std::size_t* count) {
  *term = state_.term;
  *vote = state_.vote;
  *snapshot = nullptr;
  *start = state_.index + 1;
  *entries = nullptr;
  *count = 0;
  if (state_.index > 0) {
    *snapshot = make_snapshot();
    if (*snapshot == nullptr) return RAFT_NOMEM;
  }
  Rest rest = *std::exchange(rest_, std::nullopt);
  std::vector<struct raft_entry> found;
  found.reserve(rest.entries.size());
  for (Rest::Entry& entry : rest.entries) {
    struct raft_entry& one = found.emplace_back();
    one.term = entry.term;
    one.type = entry.type;
    one.buf = entry.buffer.give();
    note_entry(one);
  }
  const auto give_up = [&](int why) {
    for (const struct raft_entry& entry : found) raft_free(entry.buf.base);
    free_snapshot(std::exchange(*snapshot, nullptr));
    return why;
  };
  if (rest.damage) {
    damage_ = rest.damage;
    scrubbed_ = rest.end;
    if (rest.earlier) {
      std::tie(scrubbed_, damage_) = *rest.earlier;
      asked_before_start_ = 0;
    }
    return give_up(RAFT_CORRUPT);
  }
  if (rest.failure) {
    fail(*rest.failure);
    return give_up(RAFT_CORRUPT);
  }
  if (found.empty()) return 0;
  *entries = static_cast<struct raft_entry*>(raft_malloc(found.size() * sizeof found[0]));
  if (*entries == nullptr) return give_up(RAFT_NOMEM);
  *count = found.size();
  std::copy(found.begin(), found.end(), *entries);
  return 0;
}

// What a restart reads of the log, up to the first damage.
Replica::Rest Replica::read_rest(const ReplicaPoint& from) const {
  Rest rest;
  rest.end = from;
  for (std::size_t at_once = 1u << 20; rest.end.index < log_.end().index;) {
    const auto read = log_.read(rest.end, at_once);
    if (!read && read.error() == Errc::corrupt) {
      if (std::exchange(at_once, 1) > 1) continue;  // entry by entry: one of the next is damaged
      rest.damage = read.error();
      if (rest.entries.empty()) rest.earlier = find_damage_before(from.index);
      return rest;
    }
    if (!read || read->entries.empty()) {
      rest.failure =
          read ? Error(Errc::corrupt, "entries are missing at the end of the log") : read.error();
      return rest;
    }
    for (const ReplicaEntry& entry : read->entries) {
      std::uint16_t type = RAFT_COMMAND;
      if (entry.records == 0 && entry.body.size() < own_head_bytes) {
        rest.failure = Error(Errc::corrupt, "an entry was written by another kind of replicator");
        return rest;
      }
      if (entry.records == 0) std::memcpy(&type, entry.body.data(), sizeof type);
      rest.entries.push_back({entry.epoch.value, type, EntryBuffer(entry)});
    }
    rest.end = read->end;
  }
  return rest;
}

// Whether an entry that came from elsewhere is one that this replica could store and read again.
// The log would fail of one that it cannot store, and so would that of every other replica.
bool Replica::makes_sense(const WireEntry& entry) {
  if (entry.type == RAFT_COMMAND) {
    if (entry.data.size() <= command_head_bytes) return false;
    const ReplicaEntry batch = batch_of(entry.term, entry.data);
    return batch.records > 0 && batch.is_whole();
  }
  return entry.type == RAFT_BARRIER ||
         (entry.type == RAFT_CHANGE && decode_members(entry.data).has_value());
}

bool Replica::makes_sense(const FetchedEntry& entry) noexcept {
  return ReplicaEntry{{entry.epoch}, entry.records, entry.check, entry.body}.is_whole() &&
         (entry.records > 0 || entry.body.size() >= own_head_bytes);
}

// Takes up an entry that is now the last.
void Replica::note_entry(const struct raft_entry& entry) {
  constexpr std::size_t held_besides = 200;  // by libraft, the allocator and the tail
  tail_.append(entry.term, records_of(entry), entry.buf.len + held_besides);
  if (entry.type != RAFT_CHANGE) return;
  auto members = decode_members(bytes_of(entry.buf));
  if (members) configurations_.push_back({tail_.last_index(), std::move(members->members)});
}

// ---- storing -----------------------------------------------------------------------------------

void Replica::store(struct raft_io_append* request, const struct raft_entry* entries,
                    unsigned count) {
  has_entries_ = true;
  Write& write = writes_.emplace_back();
  write.request = request;
  for (unsigned i = 0; i < count; ++i) {
    const struct raft_entry& entry = entries[i];
    if (raft_.state == RAFT_LEADER) clear_padding(entry);
    ReplicaEntry stored{{static_cast<std::uint32_t>(entry.term)}, 0, 0, {}};
    const Bytes bytes = bytes_of(entry.buf);
    if (entry.type == RAFT_COMMAND) {
      stored = batch_of(entry.term, bytes);
    } else {
      auto& own = write.own.emplace_back(own_head_bytes + bytes.size());
      std::memcpy(own.data(), &entry.type, sizeof entry.type);
      std::memcpy(own.data() + own_head_bytes, bytes.data(), bytes.size());
      stored.body = own;
    }
    write.bytes += stored.body.size();
    write.entries.push_back(stored);
    note_entry(entry);
  }
  write.last_index = tail_.last_index();
}

int Replica::truncate(raft_index index) {
  tail_.truncate(index);
  matching_ = std::min<std::uint64_t>(matching_, index - 1);
  Write write;
  write.truncate = index;
  write.last_index = index - 1;
  writes_.push_back(std::move(write));
  if (configurations_.empty() || configurations_.back().index < index) return 0;
  while (configurations_.size() > 1 && configurations_.back().index >= index)
    configurations_.pop_back();
  if (!has(Rule::known_members)) return 0;
  // libraft would look for the entry that has them, which it may have forgotten.
  struct raft_configuration earlier;
  raft_configuration_init(&earlier);
  if (!fill(earlier, configurations_.back().members)) return RAFT_NOMEM;
  std::swap(raft_.configuration, earlier);
  raft_configuration_close(&earlier);
  return 0;
}

// ---- snapshots ---------------------------------------------------------------------------------
//
// libraft's snapshots are a place in the log, and who the members are there. The log itself is not
// copied.

int Replica::snapshot(struct raft_buffer* buffers[], unsigned* count) noexcept {
  // A change of members that is not committed must not become part of it, nor what is not stored
  // yet.
  const bool changing = has(Rule::known_members) && configurations_.back().index > applied_index();
  if (changing || raft_.last_stored < applied_index()) return RAFT_BUSY;
  *buffers = static_cast<struct raft_buffer*>(raft_calloc(1, sizeof **buffers));
  if (*buffers == nullptr) return RAFT_NOMEM;
  (*buffers)->base = raft_calloc(1, 8);
  (*buffers)->len = 8;
  *count = 1;
  if ((*buffers)->base != nullptr) return 0;
  raft_free(*buffers);
  return RAFT_NOMEM;
}

struct raft_snapshot* Replica::make_snapshot() const noexcept {
  auto* const made =
      static_cast<struct raft_snapshot*>(raft_calloc(1, sizeof(struct raft_snapshot)));
  if (made == nullptr) return nullptr;
  made->index = state_.index;
  made->term = state_.index_term;
  made->configuration_index = state_.configuration_index;
  raft_configuration_init(&made->configuration);
  made->bufs = static_cast<struct raft_buffer*>(raft_calloc(1, sizeof *made->bufs));
  made->n_bufs = made->bufs != nullptr ? 1 : 0;
  if (made->bufs != nullptr) *made->bufs = {raft_calloc(1, 8), 8};
  if (made->bufs != nullptr && made->bufs->base != nullptr &&
      fill(made->configuration, state_.members))
    return made;
  free_snapshot(made);
  return nullptr;
}

void Replica::free_snapshot(struct raft_snapshot* snapshot) noexcept {
  if (snapshot == nullptr) return;
  raft_configuration_close(&snapshot->configuration);
  if (snapshot->bufs != nullptr) raft_free(snapshot->bufs->base);
  raft_free(snapshot->bufs);
  raft_free(snapshot);
}

int Replica::put_snapshot(struct raft_io_snapshot_put* request,
                          const struct raft_snapshot& snapshot, raft_io_snapshot_put_cb done) {
  note_committed(snapshot.index,
                 {snapshot.configuration_index, members_of(snapshot.configuration)});
  const std::uint64_t bytes = tail_.find(snapshot.index)->total_bytes;
  if (checkpoint_is_due(bytes - checkpoint_bytes_)) {
    keeper_.changed();
    checkpoint_bytes_ = bytes;
  }
  answer([this, request, done] {
    done(request, 0);
    if (state_.index > raft_.snapshot.trailing) tail_.trim(state_.index - raft_.snapshot.trailing);
    resize_window();
  });
  return 0;
}

int Replica::get_snapshot(struct raft_io_snapshot_get* request, raft_io_snapshot_get_cb done) {
  answer([this, request, done] {
    struct raft_snapshot* const made = make_snapshot();
    done(request, made, made != nullptr ? 0 : RAFT_NOMEM);
  });
  return 0;
}

// ---- sending -----------------------------------------------------------------------------------

// What a follower says of itself, made true, and useful.
AppendResult Replica::corrected(AppendResult result) const noexcept {
  if (result.rejected > 0) {
    // libraft's leader goes back entry by entry. The follower knows how far the next that can match
    // is.
    if (tail_.term_of(result.rejected))
      result.last_index = std::max(tail_.before_run(result.rejected), applied_);
  } else if (has(Rule::acknowledge_matching)) {
    // What else is stored may be of another leader.
    result.last_index = std::min(result.last_index, matching_term_ == result.term ? matching_ : 0);
  }
  return result;
}

int Replica::send_entries(const Member& to, const struct raft_append_entries& message) {
  const auto server =
      std::find_if(raft_.configuration.servers, raft_.configuration.servers + raft_.configuration.n,
                   [&](const struct raft_server& one) { return one.id == to.id; });
  const auto place = server - raft_.configuration.servers;
  const bool probe = raft_.leader_state.progress[place].state == probing;
  AppendEntries part{
      message.term, message.prev_log_index, message.prev_log_term, message.leader_commit, {}};
  std::size_t bytes = 0;
  for (unsigned i = 0; i < message.n_entries; ++i) {
    const struct raft_entry& entry = message.entries[i];
    if (bytes > 0 && bytes + entry.buf.len > (probe ? probe_bytes : message_bytes)) {
      if (probe) break;
      const auto sent = part.entries.size();
      if (!tell(to, encode_message(part))) return RAFT_NOCONNECTION;
      part.prev_term = part.entries.back().term;
      part.prev_index += sent;
      part.entries.clear();
      bytes = 0;
    }
    part.entries.push_back(
        {entry.term, static_cast<std::uint8_t>(entry.type), bytes_of(entry.buf)});
    bytes += entry.buf.len;
  }
  return tell(to, encode_message(part)) ? 0 : RAFT_NOCONNECTION;
}

int Replica::send(struct raft_io_send* request, const struct raft_message& message,
                  raft_io_send_cb done) {
  const Member to{message.server_id, message.server_address, MemberRole::voter};
  int status = 0;
  const auto give = [&](Message what) {
    if (!tell(to, encode_message(std::move(what)))) status = RAFT_NOCONNECTION;
  };
  switch (message.type) {
    case RAFT_IO_APPEND_ENTRIES:
      status = send_entries(to, message.append_entries);
      break;
    case RAFT_IO_APPEND_ENTRIES_RESULT: {
      const auto& said = message.append_entries_result;
      give(corrected({said.term, said.rejected, said.last_log_index}));
      break;
    }
    case RAFT_IO_REQUEST_VOTE: {
      const auto& said = message.request_vote;
      give(RequestVote{said.term, said.last_log_index, said.last_log_term, said.disrupt_leader,
                       said.pre_vote});
      break;
    }
    case RAFT_IO_REQUEST_VOTE_RESULT: {
      const auto& said = message.request_vote_result;
      const std::uint64_t term =
          said.vote_granted ? said.term : std::max(said.term, raft_.current_term);
      give(VoteResult{term, said.vote_granted, static_cast<std::uint8_t>(said.pre_vote)});
      break;
    }
    case RAFT_IO_INSTALL_SNAPSHOT: {
      const auto& said = message.install_snapshot;
      give(InstallSnapshot{said.term, said.last_index, said.last_term, said.conf_index,
                           members_of(said.conf)});
      break;
    }
    case RAFT_IO_TIMEOUT_NOW: {
      const auto& said = message.timeout_now;
      give(TimeoutNow{said.term, said.last_log_index, said.last_log_term});
      break;
    }
    default:
      status = RAFT_INVALID;
  }
  if (status != 0) return status;
  // Not now: whoever called looks at the request once more.
  if (done != nullptr) answer([request, done] { done(request, 0); });
  return 0;
}

}  // namespace varve::inline v0::raft
