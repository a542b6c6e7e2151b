#include "stream/tiering/bucket.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "stream/format/wire.hpp"
#include "stream/partition/partition.hpp"
#include "stream/tiering/continuation.hpp"
#include "stream/tiering/deletion_delay.hpp"
#include "stream/topic/metadata_format.hpp"
#include "stream/transaction/producer_ids.hpp"
#include "stream/transaction/restores.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* binding_key = "tier/owner";  // in the metadata table
constexpr const char* owner_probe_object = "owner-probe";
constexpr std::string_view topic_magic = "VARVETOP";
constexpr Millis owner_check_interval{60'000};
constexpr Check store_unclaimed{"store-unclaimed", Severity::warning};

std::string topic_object(const std::string& name) { return "topics/" + name + ".topic"; }

Error wrong_store(std::string why) { return {varve::Errc::invalid_argument, std::move(why)}; }

bool has_tiered_topics(const TierRecords& metadata) {
  const auto topics = metadata.scan(topic_prefix);
  return !metadata.scan(archive_start_key("")).empty() ||
         std::any_of(topics.begin(), topics.end(), [](const KeyValue& entry) {
           const auto topic = decode_topic(*entry.value);
           return !topic || is_tiered(topic->config);
         });
}

// Cancels the checks at the start, so that a silent store does not keep local records unavailable.
class StartDeadline {
 public:
  static constexpr std::chrono::seconds limit{10};

  Result<void> arm() {
    VARVE_TRY(timer_.start(2));
    timer_.at(Clock::now() + limit, [this] { stop_.request_stop(); });
    return {};
  }
  std::stop_token token() const { return stop_.get_token(); }

 private:
  std::stop_source stop_;
  Executor timer_;
};

}  // namespace

Result<std::optional<TopicMetadata>> Bucket::read_topic(const std::string& key) {
  VARVE_TRY_ASSIGN(const auto value,
                   read_checked_object(store_, key, topic_magic, context_.stop.get_token()));
  if (!value) return std::optional<TopicMetadata>();
  auto topic = decode_topic(*value);
  if (!topic) return newer_object(store_, key);
  return topic;
}

// Returns whether the store is known to have this owner.
Result<bool> Bucket::load_binding() {
  const auto binding = context_.metadata->get(binding_key);
  if (!binding) {
    id_ = context_.broker.random_uuid();
    return false;
  }
  WireReader in = WireReader::versioned(*binding);
  id_ = in.uuid();
  const bool confirmed = in.flag();
  url_ = in.string();
  if (!in.done()) return context_.metadata->undecodable();
  return confirmed;
}

Uuid Bucket::own_id() const {
  Uuid id = id_;
  if (const auto token = context_.metadata->get(restore_token_key())) {
    const auto half = std::as_writable_bytes(std::span(id)).subspan(StoreOwner::lineage_bytes);
    store_be(half.data(), WireReader::versioned(*token).i64());
  }
  return id;
}

// Missing permissions should show at the start, not at the first upload or expiry.
Result<void> Bucket::probe(const std::string& key, const std::stop_token& stop) {
  VARVE_TRY(store_.put(key, tier::Body(), stop));
  VARVE_TRY(store_.remove(key, stop));
  return store_.list(key, stop).and_then([](auto&&) { return Result<void>(); });
}

// A copy may write only the key of the sign of life, and must leave a sign as it is. So where there
// is one, the probe waits until this broker is known to be the owner.
Result<void> Bucket::probe_at_start(const std::stop_token& stop) {
  const auto sign = SignOfLife::read(store_, stop);
  if (!sign.has_value() && sign.error() != varve::Errc::unsupported_format) return sign.error();
  is_probe_due_ = sign.has_value() && sign->has_value();
  return is_probe_due_ ? Result<void>() : probe(SignOfLife::key, stop);
}

// A missing bucket is taken for a typing error, unless these settings have worked before.
Result<void> Bucket::tolerate_failure(const Result<void>& checked, bool has_worked) const {
  if (checked) return {};
  const Error& cause = checked.error();
  if (cause == varve::Errc::corrupt || cause == varve::Errc::unsupported_format ||
      (cause == varve::Errc::invalid_argument && !has_worked))
    return checked;
  const std::string error = cause.code() == std::errc::operation_canceled
                                ? fmt::format("{} did not respond within {} s", store_.describe(),
                                              StartDeadline::limit.count())
                                : cause.message();
  context_.broker.log(LogLevel::warn, "tier_unreachable", {{"error", error}});
  return {};
}

Result<void> Bucket::check_access(bool is_member) {
  StartDeadline deadline;
  VARVE_TRY(deadline.arm());
  return tolerate_failure(probe_at_start(deadline.token()), is_member);
}

// The id is committed before the store gets it, so the next controller continues with the same one.
Result<bool> Bucket::join(bool is_controller) {
  if (joined_) return true;
  VARVE_TRY_ASSIGN(joined_, load_binding());
  if (joined_ || !is_controller) return joined_;
  VARVE_TRY_ASSIGN(const auto owner, StoreOwner::read(store_, context_.stop.get_token()));
  if (owner && !owner->is_related_to(id_)) {
    return wrong_store(store_.describe() +
                       " belongs to another broker or cluster; use another prefix");
  }
  VARVE_TRY(store_binding(false));
  if (!owner) VARVE_TRY(write_owner(0));
  VARVE_TRY(store_binding(true));
  return joined_ = true;
}

Result<void> Bucket::open(Table& metadata) {
  VARVE_TRY_ASSIGN(bool confirmed, load_binding());
  if (confirmed && Restore::is_due(context_.broker, metadata))
    VARVE_TRY(
        context_.metadata->write({{restore_token_key(), new_restore_token(context_.broker)}}));
  StartDeadline deadline;
  if (confirmed) VARVE_TRY(deadline.arm());
  const auto owner = StoreOwner::read(store_, deadline.token());
  const bool has_worked = url_ == store_.describe();
  if (!owner.has_value())
    return confirmed ? tolerate_failure(owner.error(), has_worked) : owner.error();
  // A broker that has nothing in its old store may move to an empty one.
  if (!*owner && !has_worked && !has_tiered_topics(*context_.metadata)) confirmed = false;
  VARVE_TRY(confirmed ? check_same(*owner) : take_over(*owner, metadata));
  const std::stop_token stop = confirmed ? deadline.token() : std::stop_token();
  const bool owns = !confirmed || (*owner && (*owner)->id == own_id());
  if (const auto probed = owns ? probe(owner_probe_object, stop) : probe_at_start(stop); !probed)
    return confirmed ? tolerate_failure(probed, has_worked) : probed;
  return confirmed && has_worked ? Result<void>() : store_binding(true);
}

Result<void> Bucket::store_binding(bool confirmed) {
  url_ = store_.describe();
  std::string value = WireWriter::versioned().uuid(id_).flag(confirmed).string(url_).take();
  return context_.metadata->write({{binding_key, std::move(value)}});
}

Result<void> Bucket::check_same(const std::optional<StoreOwner>& owner) const {
  // The store of a restored broker may be lost too.
  if (owner ? owner->is_related_to(id_) : own_id() != id_) return {};
  if (owner && url_ == store_.describe()) {
    return wrong_store(fmt::format(
        "another broker was rebuilt from {} and owns it now; retire this one", store_.describe()));
  }
  return wrong_store(fmt::format(
      "{} does not hold this broker's tiered data, which was last found at {}; check the URL and "
      "the endpoint, or copy all objects there",
      store_.describe(), url_));
}

Result<std::string> Bucket::check_owner(bool stores_binding) {
  const Uuid id = own_id();
  if (may_be_displaced_.exchange(false)) check_at_ = {};
  if (Clock::now() < check_at_ && id == checked_id_) return claim_;
  VARVE_TRY_ASSIGN(const auto owner, StoreOwner::read(store_, context_.stop.get_token()));
  VARVE_TRY(check_same(owner));
  const bool owns = owner && owner->id == id;
  if (owns && stores_binding && std::exchange(id_, id) != id) VARVE_TRY(store_binding(true));
  const std::string earlier = std::exchange(claim_, owns ? std::string() : claim_text(id));
  if (owns && !earlier.empty())
    context_.broker.log(LogLevel::info, "tier_claimed", {{"store", store_.describe()}});
  if (owns) {
    findings_.clear();
    if (std::exchange(is_probe_due_, false))
      (void)tolerate_failure(probe(owner_probe_object, context_.stop.get_token()), true);
    const std::lock_guard lock(owned_id_mutex_);
    owned_id_ = id;
  } else {
    const std::string advice = advise_copy(owner);
    findings_.set(
        {{store_unclaimed,
          "this broker is a copy that only reads its object store, so its disk fills", advice}});
    if (std::exchange(advice_, advice) != advice || claim_ != earlier || Clock::now() >= warn_at_) {
      warn_at_ = Clock::now() + owner_check_interval;
      context_.broker.log(LogLevel::warn, "tier_unclaimed",
                          {{"store", store_.describe()}, {"claim_id", claim_}, {"remedy", advice}});
    }
  }
  if (std::exchange(checked_id_, id) != id) {
    twin_watch_.emplace(id);
    is_alone_ = false;
  }
  check_at_ = Clock::now() + (owns ? owner_check_interval : Millis(0));
  return claim_;
}

Result<bool> Bucket::is_only_owner(bool stores_binding, const ClusterView* cluster) {
  using Verdict = TwinWatch::Verdict;
  if (is_alone_ || !twin_watch_) return is_alone_;
  const Clock::time_point asked = Clock::now();
  const auto sign = SignOfLife::read(store_, context_.stop.get_token());
  // A later release may have left it before a rollback.
  if (!sign.has_value() && sign.error() != varve::Errc::unsupported_format) return sign.error();
  const Verdict verdict =
      twin_watch_->observe(sign.value_or(std::nullopt), asked, Clock::now(), cluster);
  if (verdict == Verdict::alone) {
    findings_.clear();
  } else if (verdict != Verdict::undecided) {
    findings_.set({{store_unclaimed,
                    "a broker that this one does not hear uses its object store with the same "
                    "identity, so this one only reads it, and its disk fills",
                    "nothing in a rehearsal; otherwise reconnect the nodes, or stop the other"}});
  }
  if (verdict == Verdict::twin && stores_binding) {
    VARVE_TRY(
        context_.metadata->write({{restore_token_key(), new_restore_token(context_.broker)}}));
  }
  return is_alone_ = verdict == Verdict::alone;
}

// It names the claim only once the owner has been silent for as long as a claim would watch it.
std::string Bucket::advise_copy(const std::optional<StoreOwner>& owner) {
  const Clock::time_point asked = Clock::now();
  const auto sign = SignOfLife::read(store_, context_.stop.get_token());
  if (sign.has_value() && std::exchange(watched_, *sign) != *sign) watched_since_ = Clock::now();
  if (sign.has_value() && owner && (!*sign || (*sign)->owner != owner->id)) {
    return "nothing in a rehearsal; the store has no sign of life from the original, which may "
           "still be running. For a real recovery, see the manual";
  }
  if (!sign.has_value() || (*sign && asked < watched_since_ + (*sign)->silence()))
    return "nothing in a rehearsal; the original may be running, and needs its store";
  return fmt::format(
      "the original shows no sign of life; only if this copy replaces it for good, run 'varve "
      "archive claim {} {}{}'",
      store_.describe(), claim_, owner ? "" : " --empty");
}

// One writer is enough, so a node writes only if no other has since it last looked.
Result<void> Bucket::show_life(const std::stop_token& stop, const ClusterView* cluster) {
  std::unique_lock lock(owned_id_mutex_);
  const SignOfLife next{owned_id_, SignOfLife::draw_nonce(cluster),
                        SignOfLife::period_for(context_.broker.options.tier.interval)};
  lock.unlock();
  const auto found = SignOfLife::read(store_, stop).value_or(std::nullopt);
  if (found && found->owner != next.owner) may_be_displaced_ = true;
  if (found && shown_ && std::exchange(shown_, found) != found) return {};
  VARVE_TRY(next.write(store_, stop));
  shown_ = next;
  return {};
}

// Every step can be repeated after a crash. The store's owner changes last.
Result<void> Bucket::take_over(const std::optional<StoreOwner>& previous, Table& metadata) {
  if (previous && previous->is_related_to(id_)) return {};
  const bool restore = context_.broker.options.tier.restore;
  if (previous && !restore) {
    return wrong_store(fmt::format(
        "{} belongs to another broker; use another prefix or, if that broker is lost, rebuild it "
        "with --tier-restore (TierOptions::restore)",
        store_.describe()));
  }
  if (!previous && restore)
    return wrong_store(store_.describe() + " holds no broker to rebuild; check the URL");
  const std::int64_t rebuilds = previous ? previous->rebuilds + 1 : 0;
  if (previous && !context_.broker.options.tier.force_restore) {
    VARVE_TRY(refuse_running_owner(
        store_, "a rebuilt broker would delete its records",
        "Rehearse with a copy of the objects. Otherwise make sure that the owner has stopped; "
        "--tier-force-restore (TierOptions::force_restore) skips this check"));
  }
  if (previous) {
    VARVE_TRY(restore_topics());
    // A reused producer id could be mistaken for that of an aborted transaction in the archive.
    VARVE_TRY(ProducerIds::start_at(metadata, rebuilds << 40));
  }
  VARVE_TRY(store_binding(false));
  return write_owner(rebuilds);
}

Result<void> Bucket::write_owner(std::int64_t rebuilds) {
  return StoreOwner{own_id(), rebuilds}.write(store_, context_.stop.get_token());
}

Result<void> Bucket::restore_topics() {
  VARVE_TRY_ASSIGN(const auto objects, store_.list("topics/", {}));
  std::vector<TopicMetadata> topics;
  std::map<std::string, std::string> entries;
  for (const tier::ObjectInfo& object : objects) {
    VARVE_TRY_ASSIGN(auto topic, read_topic(object.key));
    if (!topic) continue;
    entries[topic_key(*topic)] = encode_topic(*topic);
    topics.push_back(*std::move(topic));
  }
  for (const KeyValue& existing : context_.metadata->scan(topic_prefix)) {
    if (entries[existing.key] == existing.value) continue;  // from an interrupted rebuild
    return wrong_store(context_.broker.volume->describe() +
                       " already has topics; rebuild into an empty directory");
  }
  std::vector<std::string> folders;
  for (const TopicMetadata& topic : topics)
    for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i)
      folders.push_back(Partition::folder_name({topic.name, i}, topic.id));
  VARVE_TRY(check_archive_keys(context_, folders));
  for (const TopicMetadata& topic : topics) {
    for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i)
      VARVE_TRY(restore_partition(Partition::folder_name({topic.name, i}, topic.id)));
    VARVE_TRY(context_.metadata->write({{topic_key(topic), encode_topic(topic)}}));
    context_.broker.log(LogLevel::info, "topic_restored",
                        {{"topic", topic.name}, {"partitions", std::ssize(topic.partitions)}});
  }
  return {};
}

// Creates an empty log that begins where the archive ends.
Result<void> Bucket::restore_partition(const std::string& folder) {
  VARVE_TRY_ASSIGN(const auto archive, open_archive(context_, folder, nullptr, {}));
  VARVE_TRY_ASSIGN(const auto after, find_continuation(context_, archive, folder, nullptr));
  if (!after) return {};
  VARVE_TRY(create_continuation(context_, folder, *after));
  return context_.metadata->write(
      {archive_start_entry(folder, as_number(archive.offsets().begin))});
}

// Topics that were created after a backup are not in the restored metadata.
Result<void> Bucket::report_orphans(const std::vector<TopicPtr>& topics) {
  VARVE_TRY_ASSIGN(const auto objects, store_.list("topics/", context_.stop.get_token()));
  std::set<Uuid> known;
  for (const TopicPtr& topic : topics) known.insert(topic->id);
  for (const std::string_view prefix : {deleted_prefix, erasure_prefix}) {
    for (const KeyValue& entry : context_.metadata->scan(prefix))
      if (const auto topic = decode_topic(*entry.value)) known.insert(topic->id);
  }
  for (const tier::ObjectInfo& object : objects) {
    const auto topic = read_topic(object.key);  // a damaged one is replaced, or harmless
    if (!topic.has_value() || !*topic || known.contains((*topic)->id)) continue;
    context_.broker.log(LogLevel::warn, "tier_topic_orphaned",
                        {{"topic", (*topic)->name}, {"topic_id", to_text((*topic)->id)}});
  }
  return {};
}

Result<void> Bucket::describe_topics(const std::vector<TopicPtr>& topics) {
  if (!orphans_reported_) VARVE_TRY(report_orphans(topics));
  orphans_reported_ = true;
  Result<void> outcome;
  for (const TopicPtr& topic : topics) {
    if (!is_tiered(topic->config)) continue;
    auto& described = described_[topic->name];
    if (described.first == topic) continue;
    // In a cluster each change of a leader makes a new TopicMetadata.
    std::string value = encode_topic(*topic);
    auto written = value == described.second
                       ? Result<void>()
                       : write_checked_object(store_, topic_object(topic->name), topic_magic, value,
                                              context_.stop.get_token());
    if (!written && is_outage(written.error())) return written;
    if (written)
      described = {topic, std::move(value)};
    else
      outcome = std::move(written);
  }
  return outcome;
}

Result<void> Bucket::withdraw_topic(const TopicMetadata& topic) {
  const auto described = read_topic(topic_object(topic.name));
  if (!described.has_value() && described.error() != varve::Errc::corrupt) return described.error();
  // A new topic may have taken the name.
  if (described.has_value() && (!*described || (*described)->id != topic.id)) return {};
  described_.erase(topic.name);
  return store_.remove(topic_object(topic.name), context_.stop.get_token());
}

Result<void> Bucket::discard_partitions(const TopicMetadata& topic, ObjectDeleter& deleter) const {
  const std::stop_token stop = context_.stop.get_token();
  for (std::int32_t i = 0; i < std::ssize(topic.partitions); ++i) {
    const std::string folder = Partition::folder_name({topic.name, i}, topic.id);
    VARVE_TRY_ASSIGN(const auto objects, store_.list(archive_prefix(folder), stop));
    for (const tier::ObjectInfo& object : objects) deleter.add({object.key});
    for (const std::string& key : {archive_start_key(folder), delayed_deletion_key(folder)})
      if (context_.metadata->get(key)) VARVE_TRY(context_.metadata->write({{key}}));
  }
  return {};
}

}  // namespace varve::inline v0::stream
