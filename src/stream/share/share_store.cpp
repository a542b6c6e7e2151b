#include "stream/share/share_store.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include "stream/format/wire.hpp"
#include "stream/table/table_format.hpp"

namespace varve::inline v0::stream {
namespace {

// Packs atomic changes into writes of about 1 MiB.
struct ShareWrites {
  void add(Store::Changes changes) {
    constexpr std::uint64_t write_bytes = 1u << 20;
    std::uint64_t size = 0;
    for (const KeyValue& change : changes) size += change_bytes(change);
    filled += size;
    if (all.empty() || filled > write_bytes) {
      all.emplace_back();
      filled = size;
    }
    std::ranges::move(changes, std::back_inserter(all.back()));
  }

  std::vector<Store::Changes> all{};
  std::uint64_t filled = 0;
};

}  // namespace

// Their partitions are saved again, which deletes the locks that no longer apply. Without its lock a
// record is only delivered again, so one that cannot be decoded is among those.
std::map<ShareKey, StoredLocks> ShareStore::load_locks() {
  std::map<ShareKey, StoredLocks> locks;
  for (const KeyValue& stored : locks_.scan(share_lock_prefix)) {
    const auto key = ShareLockKey::decode(stored.key);
    if (!key) continue;
    unsaved_.insert(key->partition);
    if (auto lock = StoredLock::decode(*stored.value))
      locks[key->partition][key->session] = *std::move(lock);
  }
  return locks;
}

Result<void> ShareStore::load(const std::function<void(const ShareKey&, StoredShares)>& add) {
  std::map<ShareKey, StoredLocks> locks = load_locks();
  std::map<std::int64_t, SharePages> pages;
  Store::Changes heads;
  for (KeyValue& stored : table_.scan(share_key_prefix)) {
    if (const auto key = SharePageKey::decode(stored.key)) {
      auto runs = decode_share_page(key->base, *stored.value);
      if (!runs) return table_.undecodable();
      pages[key->pages_id][key->base] = *std::move(runs);
      last_pages_id_ = std::max(last_pages_id_, key->pages_id);
    } else {
      heads.push_back(std::move(stored));
    }
  }
  for (const KeyValue& stored : heads) {
    const auto key = ShareKey::decode(stored.key);
    if (key && !key->id && WireReader::versioned(*stored.value).done()) {
      add(*key, {});
      continue;
    }
    auto head = key && key->id ? ShareHead::decode(*stored.value) : std::nullopt;
    if (!head) return table_.undecodable();
    StoredShares state{*std::move(head)};
    if (const auto id = state.head.pages_id) {
      if (auto own = pages.extract(*id)) state.pages = std::move(own.mapped());
      last_pages_id_ = std::max(last_pages_id_, *id);
    }
    if (auto own = locks.extract(*key)) state.locks = std::move(own.mapped());
    add(*key, std::move(state));
  }
  for (const auto& [id, unused] : pages) garbage_.insert(id);
  return {};
}

ShareStore::Keys ShareStore::unsaved_of(const std::string& group) const {
  Keys keys;
  for (auto key = unsaved_.lower_bound({group}); key != unsaved_.end() && key->group == group;
       ++key)
    keys.push_back(*key);
  return keys;
}

bool ShareStore::is_saved(const ShareKey& key) const {
  return !unsaved_.contains(key) && !next_.keys.contains(key) &&
         !(running_ && running_->keys.contains(key));
}

void ShareStore::store(const Keys& keys, Done<Errc> done, Deferred& after) {
  if (keys.empty()) {
    if (done) after.reply(done, Errc::none);
    return;
  }
  for (const ShareKey& key : keys) {
    next_.keys.insert(key);
    unsaved_.erase(key);
  }
  if (done) next_.waiters.push_back(std::move(done));
  if (!running_) start_round(after);
}

void ShareStore::retry(Deferred& after) {
  store({unsaved_.begin(), unsaved_.end()}, nullptr, after);
  delete_garbage(after);
}

void ShareStore::add_lock_changes(const ShareKey& key, const StoredLocks& held,
                                  Store::Changes& changes) const {
  std::map<std::string, std::string> wanted;
  for (const auto& [session, lock] : held)
    wanted[ShareLockKey{key, session}.encode()] = lock.encode();
  for (KeyValue& stored : locks_.scan(ShareLockKey::prefix(key))) {
    const auto found = wanted.find(stored.key);
    if (found == wanted.end())
      changes.push_back({std::move(stored.key)});
    else if (found->second == stored.value)
      wanted.erase(found);
  }
  for (auto& [name, value] : wanted) changes.push_back({name, std::move(value)});
}

// Never empty: only a write undoes an earlier one that has failed but reached the disk.
Store::Changes ShareStore::changes_of(const ShareKey& key, Store::Changes& locks) {
  ShareGroup* const group = find_group_(key.group);
  KeyValue head{key.encode()};
  if (!key.id) {
    if (group != nullptr) head.value = WireWriter::versioned().take();
    return {std::move(head)};
  }
  const auto state = group != nullptr ? group->begin_save(*key.id, last_pages_id_) : std::nullopt;
  if (state) head.value = state->head.encode();
  const StoredLocks no_locks;
  add_lock_changes(key, state ? state->locks : no_locks, locks);
  const auto stored = table_.get(head.key);
  const auto old_id = ShareHead::pages_id_in(stored.value_or(""));
  if (old_id && (!state || state->head.pages_id != old_id)) next_.dropped[*old_id] = head.key;
  Store::Changes changes;
  if (state && state->pages_id) {
    for (const auto& [base, runs] : state->pages) {
      KeyValue page{SharePageKey{*state->pages_id, base}.encode()};
      if (!runs.empty()) page.value = encode_share_page(base, runs);
      if (table_.get(page.key) != page.value) changes.push_back(std::move(page));
    }
  }
  if (changes.empty() || head.value != stored) changes.push_back(std::move(head));
  return changes;
}

// Each partition is complete by itself, so a round with many may take several writes.
// Locks go last: if a leadership ends between the two, a verdict that was lost can be sent again.
void ShareStore::start_round(Deferred& after) {
  ShareWrites states;
  Store::Changes lock_changes;
  for (const ShareKey& key : next_.keys) states.add(changes_of(key, lock_changes));
  ShareWrites locks;
  for (KeyValue& change : lock_changes) locks.add({std::move(change)});
  const Gather<Status> all(states.all.size() + locks.all.size(),
                           [this](const auto& results) { end_round(first_failure(results).code); });
  std::size_t slot = 0;
  after.add([this] { table_.kick(); });
  for (Store::Changes& write : states.all) table_.enqueue(std::move(write), all.slot(slot++));
  if (!locks.all.empty()) after.add([this] { locks_.kick(); });
  for (Store::Changes& write : locks.all) locks_.enqueue(std::move(write), all.slot(slot++));
  running_ = std::exchange(next_, {});
}

void ShareStore::end_round(Errc error) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  Round round = std::exchange(running_, std::nullopt).value_or(Round());
  if (error == Errc::none) {
    for (const ShareKey& key : round.keys)
      if (ShareGroup* group = key.id ? find_group_(key.group) : nullptr) group->end_save(*key.id);
  } else if (error != Errc::not_coordinator) {
    error = Errc::coordinator_not_available;
    for (const ShareKey& key : round.keys)
      if (!next_.keys.contains(key)) unsaved_.insert(key);
  }
  for (const auto& [id, head] : round.dropped)
    if (ShareHead::pages_id_in(table_.get(head).value_or("")) != id) garbage_.insert(id);
  if (error == Errc::none) delete_garbage(after);
  for (Done<Errc>& waiter : round.waiters) after.reply(waiter, error);
  if (!next_.keys.empty()) start_round(after);
}

// An id is not used again, so these writes need no order.
void ShareStore::delete_garbage(Deferred& after) {
  for (const std::int64_t id : std::exchange(garbage_, {})) {
    Store::Changes pages = table_.scan(SharePageKey::prefix(id));
    if (pages.empty()) continue;
    for (KeyValue& page : pages) page.value.reset();
    table_.enqueue(std::move(pages), [this, id](const Status& status) {
      const std::lock_guard lock(mutex_);
      if (!status.ok()) garbage_.insert(id);
    });
    after.add([this] { table_.kick(); });
  }
}

}  // namespace varve::inline v0::stream
