#include <algorithm>
#include <csignal>
#include <utility>

#include "stream/base/context.hpp"
#include "stream/base/task_group.hpp"
#include "stream/client/consumer_impl.hpp"
#include "stream/client/producer_impl.hpp"
#include "stream/partition/local_partition.hpp"
#include "stream/topic/topic_rules.hpp"
#include "stream/topic/topic_settings.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// send() waits beyond these.
constexpr std::size_t buffered_bytes_max = 16u << 20;
constexpr std::size_t in_flight_bytes_max = 16u << 20;

Error transaction_ended() { return {Errc::invalid_txn_state, "the transaction has ended"}; }

// In place, because its handlers may still call the Producer.
void end_producer(std::shared_ptr<Producer::Impl>& impl) noexcept {
  if (impl && impl->is_inherited()) abandon(impl);
  detail::dispose(impl, [](Producer::Impl& producer) { producer.close(); });
}

}  // namespace

// A batch whose caller waits for it: in the hands of the broker, or appended by the caller itself.
struct Producer::Impl::Append {
  const ProduceResult& wait() {
    if (partition)
      partition->finish(own);
    else
      own.result = stored.get();
    return own.result;
  }

  std::future<ProduceResult> stored;
  std::shared_ptr<LocalPartition> partition;  // if the caller has appended it
  LocalPartition::OwnAppend own;
};

Producer::Impl::Impl(std::shared_ptr<Service> service, ProducerOptions options)
    : service_(std::move(service)),
      options_(std::move(options)),
      transaction_{options_.transactional_id} {}

void Producer::Impl::close() {
  async_.close();
  (void)flush();
}

Result<std::unique_lock<std::mutex>> Producer::Impl::enter() {
  VARVE_TRY(service_->check_process());
  VARVE_TRY(async_.await_sent());
  std::unique_lock lock(mutex_);
  if (abandoned_) {
    abandoned_ = false;
    (void)roll_back(nullptr);
  }
  return lock;
}

Error Producer::Impl::error_of(Errc code, std::string context) const {
  if (service_->is_closed()) return closed_status().error();
  if (code != Errc::invalid_producer_epoch && code != Errc::producer_fenced)
    return {code, std::move(context)};
  return {Errc::producer_fenced, "the transaction timed out, or a newer producer has the id '" +
                                     options_.transactional_id + "', or the idle id was evicted"};
}

// A partition does not know the producer id if a successor has another one.
Error Producer::Impl::append_error(const Status& status) const {
  const bool is_replaced = status.code == Errc::invalid_producer_id_mapping;
  return error_of(is_replaced ? Errc::producer_fenced : status.code, status.message);
}

// Others depend on a socket thread or a thread of the broker, so those never write a log here. Nor
// does one that blocks SIGBUS, because a fault in the log's mapping would then end the process.
bool Producer::Impl::may_work_here() const {
  if (embedded_ == nullptr || detail::thread_role() != detail::ThreadRole::application)
    return false;
  sigset_t blocked;
  return ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked) == 0 && sigismember(&blocked, SIGBUS) == 0;
}

Result<void> Producer::Impl::init() {
  if (service_->is_closed()) return closed_status().error();
  if (options_.transactional_id.empty()) return {};
  const auto result = service_->ask(
      InitProducer{options_.transactional_id, options_.transaction_timeout, transaction_.producer});
  if (!result.status.ok()) return error_of(result.status.code, result.status.message);
  transaction_.producer = result.producer;
  sequences_.clear();
  needs_init_ = false;
  return {};
}

Result<Producer::Impl::Topic*> Producer::Impl::resolve(std::string_view name) {
  if (service_->is_closed()) return closed_status().error();
  if (!options_.transactional_id.empty() && !in_transaction_)
    return Error(Errc::invalid_txn_state, "call begin() first: the producer is transactional");
  TopicPtr metadata = service_->catalog().topic(name);
  if (!metadata) {
    VARVE_TRY(AsyncAppends::check_may_wait());
    const auto resolved = wait_for<TopicResult>([&](auto done) {
      service_->catalog().resolve_topic(std::string(name), true, std::move(done));
    });
    VARVE_TRY(resolved.status.result());
    metadata = resolved.topic;
  }
  auto known = topics_.find(metadata->name);
  if (known == topics_.end()) {
    const std::lock_guard batches(batches_mutex_);
    known = topics_.try_emplace(metadata->name).first;
  }
  Topic& topic = known->second;
  if (topic.metadata != metadata) {
    VARVE_TRY_ASSIGN(const auto settings,
                     resolve_settings(metadata->config, service_->options(), any_replicas));
    // Compression may also make a batch larger.
    const std::size_t fits =
        std::min(settings.rules.bytes_max, settings.rules.uncompressed_bytes_max) / 4 * 3;
    topic.batch_bytes =
        std::min<std::size_t>(options_.batch_bytes, fits - std::min(fits, BatchHeader::bytes));
    topic.needs_keys = settings.rules.needs_keys;
    topic.metadata = std::move(metadata);
  }
  return &topic;
}

Result<std::int32_t> Producer::Impl::route(const Topic& topic, const Record& record) {
  if (topic.needs_keys && !record.key)
    return Error(Errc::invalid_record, "a record of a compacted topic needs a key");
  return partitioner_.choose(record, *topic.metadata);
}

// Adds the partitions to the transaction, unless they are part of it.
Result<void> Producer::Impl::enlist(std::vector<TopicPartition> partitions) {
  if (!in_transaction_) return {};
  std::erase_if(partitions, [&](const TopicPartition& one) { return enlisted_.contains(one); });
  if (partitions.empty()) return {};
  const auto result = service_->ask(AddPartitionsToTransaction{transaction_, partitions});
  for (const Errc error : result.items) {
    if (error != Errc::none && error != Errc::operation_not_attempted)
      return error_of(error, "adding partitions to the transaction");
  }
  begun_ = true;
  enlisted_.insert(partitions.begin(), partitions.end());
  return {};
}

// Leaves `builder` empty.
Result<Buffer> Producer::Impl::seal(const TopicPartition& to, BatchBuilder& builder) {
  BatchBuilder taken = std::exchange(builder, {});
  BatchOptions options{options_.compression};
  if (in_transaction_) {
    VARVE_TRY(enlist({to}));
    std::uint32_t& sequence =
        sequences_[{transaction_.producer.id, topics_.at(to.topic).metadata->id, to.partition}];
    options = {options_.compression, transaction_.producer,
               static_cast<std::int32_t>(sequence & 0x7FFF'FFFF), true};
    sequence += static_cast<std::uint32_t>(taken.count());
  }
  return taken.finish(options);
}

void Producer::Impl::note_error(const Error& error) {
  const std::lock_guard lock(in_flight_->mutex);
  if (!in_flight_->error) in_flight_->error = error;
}

void Producer::Impl::await_room() {
  std::unique_lock lock(in_flight_->mutex);
  in_flight_->changed.wait(lock, [&] { return in_flight_->bytes < in_flight_bytes_max; });
}

void Producer::Impl::reserve(std::size_t bytes) {
  const std::lock_guard lock(in_flight_->mutex);
  in_flight_->bytes += bytes;
}

// A batch that goes to the broker's threads counts as in flight, so that another thread's commit
// waits for it and sees its error. One that may run `on_this_thread` must not need that.
Producer::Impl::Append Producer::Impl::start_append(TopicPartition to, BatchBuilder& builder,
                                                    bool on_this_thread) {
  Append started;
  auto batch = seal(to, builder);
  if (batch && on_this_thread && may_work_here()) {
    started.partition = embedded_->local_partition(to);
    if (started.partition &&
        started.partition->try_append({to, Bytes(*batch), nullptr, options_.ack}, started.own))
      return started;
    started.partition.reset();
  }
  auto request = std::move(batch).transform([&](Buffer sealed) {
    return make_produce_request(std::move(to), std::move(sealed), options_.ack);
  });
  const std::size_t size = request ? request->batch.size() : 0;
  auto done = [state = in_flight_, size, transactional = in_transaction_,
               tell = complete_future(started.stored)](ProduceResult result) {
    {
      const std::lock_guard lock(state->mutex);
      if (transactional && !result.status.ok() && !state->transaction_error)
        state->transaction_error = result.status;
      state->bytes -= size;
      state->changed.notify_one();
    }
    tell(std::move(result));
  };
  await_room();
  reserve(size);
  if (request) {
    service_->produce(*std::move(request), std::move(done));
  } else {
    done({to_status(request.error())});
  }
  return started;
}

void Producer::Impl::write(TopicPartition to, BatchBuilder& builder) {
  if (builder.count() == 0) return;
  buffered_bytes_ -= builder.size_bytes();
  auto batch = seal(to, builder);
  if (!batch) return note_error(batch.error());
  const std::size_t size = batch->size();
  auto request = make_produce_request(std::move(to), *std::move(batch), options_.ack);
  reserve(size);
  service_->produce(std::move(request), [state = in_flight_, size](const ProduceResult& result) {
    const std::lock_guard lock(state->mutex);
    if (!result.status.ok() && !state->error) state->error = result.status.error();
    state->bytes -= size;
    state->changed.notify_one();
  });
}

void Producer::Impl::write_batch_of(const std::string& topic, std::int32_t partition) {
  const std::lock_guard batches(batches_mutex_);
  const auto known = topics_.find(topic);
  if (known == topics_.end()) return;
  const auto batch = known->second.batches.find(partition);
  if (batch != known->second.batches.end()) write({topic, partition}, batch->second);
}

std::vector<TopicPartition> Producer::Impl::buffered_partitions() const {
  std::vector<TopicPartition> partitions;
  for (const auto& [name, topic] : topics_) {
    for (const auto& [partition, builder] : topic.batches)
      if (builder.count() != 0) partitions.push_back({name, partition});
  }
  return partitions;
}

void Producer::Impl::write_all() {
  const std::lock_guard batches(batches_mutex_);
  if (buffered_bytes_ == 0) return;
  const std::vector<TopicPartition> partitions = buffered_partitions();
  // In one step; seal() reports an error. Otherwise it does not wait, as a TaskGroup requires.
  const bool is_enlisted = enlist(partitions) && in_transaction_;
  std::optional<TaskGroup> one_sync;
  if (is_enlisted && embedded_ != nullptr) one_sync.emplace();
  for (const TopicPartition& to : partitions) write(to, topics_.at(to.topic).batches[to.partition]);
}

Result<void> Producer::Impl::send(std::string_view name, const Record& record) {
  VARVE_TRY_ASSIGN(const auto lock, enter());
  VARVE_TRY_ASSIGN(Topic* const topic, resolve(name));
  VARVE_TRY_ASSIGN(const std::int32_t partition, route(*topic, record));
  if (!in_transaction_) senders_.insert(std::this_thread::get_id());
  std::unique_lock batches(batches_mutex_);
  BatchBuilder& builder = topic->batches[partition];
  if (builder.size_bytes() + BatchBuilder::bytes_max(record) > topic->batch_bytes)
    write({topic->metadata->name, partition}, builder);
  const std::size_t before = builder.size_bytes();
  builder.add(record, now());
  buffered_bytes_ += builder.size_bytes() - before;
  if (buffered_bytes_ > buffered_bytes_max) write_all();
  const bool is_new_batch = builder.count() <= 1;
  batches.unlock();
  if (is_new_batch && AsyncAppends::check_may_wait()) await_room();
  return {};
}

Result<Location> Producer::Impl::append(std::string_view name, const Record& record) {
  VARVE_TRY(AsyncAppends::check_may_wait());
  VARVE_TRY_ASSIGN(auto lock, enter());
  VARVE_TRY_ASSIGN(const Topic* const topic, resolve(name));
  VARVE_TRY_ASSIGN(const std::int32_t partition, route(*topic, record));
  BatchBuilder builder;
  builder.add(record, now());
  write_all();
  auto stored = start_append({std::string(name), partition}, builder, !in_transaction_);
  lock.unlock();

  const ProduceResult& result = stored.wait();
  if (!result.status.ok()) return append_error(result.status);
  return Location{std::string(name),
                  static_cast<std::uint32_t>(partition),
                  {static_cast<std::uint64_t>(result.base_offset)}};
}

Result<std::vector<Location>> Producer::Impl::append_batch(std::string_view name,
                                                           std::span<const Record> records) {
  VARVE_TRY(AsyncAppends::check_may_wait());
  struct Part {
    BatchBuilder builder{};
    Append stored{};
    std::uint64_t base_offset = 0;
  };
  std::map<std::uint32_t, Part> parts;
  std::vector<Location> locations;  // at first, with offsets within their parts
  VARVE_TRY_ASSIGN(auto lock, enter());
  VARVE_TRY_ASSIGN(const Topic* const topic,
                   records.empty() ? Result<Topic*>(nullptr) : resolve(name));
  const Timestamp time = now();
  locations.reserve(records.size());
  for (const Record& record : records) {
    VARVE_TRY_ASSIGN(const std::int32_t chosen, route(*topic, record));
    const auto partition = static_cast<std::uint32_t>(chosen);
    BatchBuilder& builder = parts[partition].builder;
    locations.push_back(
        {std::string(name), partition, {static_cast<std::uint64_t>(builder.count())}});
    builder.add(record, time);
  }
  write_all();
  // The workers write and sync several partitions in parallel.
  const bool on_this_thread = parts.size() == 1 && !in_transaction_;
  for (auto& [partition, part] : parts) {
    part.stored = start_append({std::string(name), static_cast<std::int32_t>(partition)},
                               part.builder, on_this_thread);
  }
  lock.unlock();

  Status status;
  for (auto& [partition, part] : parts) {
    const ProduceResult& result = part.stored.wait();
    if (status.ok()) status = result.status;
    part.base_offset = static_cast<std::uint64_t>(result.base_offset);
  }
  if (!status.ok()) return append_error(status);
  for (Location& one : locations) one.offset.value += parts.at(one.partition).base_offset;
  return locations;
}

// Writes all batches and waits for them. Returns the first error of one from send().
Result<void> Producer::Impl::drain() {
  write_all();
  std::unique_lock lock(in_flight_->mutex);
  in_flight_->changed.wait(lock, [&] { return in_flight_->bytes == 0; });
  if (const auto status = std::exchange(in_flight_->transaction_error, std::nullopt);
      status && !failure_)
    failure_ = append_error(*status);
  const auto first = std::exchange(in_flight_->error, std::nullopt);
  if (!first) return {};
  Error error = append_error(to_status(*first));
  if (in_transaction_ && !failure_) failure_ = error;
  return error;
}

// A batch may hold records of any sender, and none of them must take its loss for success.
Result<void> Producer::Impl::flush() {
  VARVE_TRY(service_->check_process());
  VARVE_TRY(AsyncAppends::check_may_wait());
  async_.await_handlers();
  VARVE_TRY_ASSIGN(const auto lock, enter());
  const std::thread::id caller = std::this_thread::get_id();
  if (const auto drained = drain(); !drained) {
    senders_.insert(caller);
    for (const std::thread::id sender : senders_) untold_.try_emplace(sender, drained.error());
  }
  senders_.clear();
  auto untold = untold_.extract(caller);
  if (untold) return std::move(untold.mapped());
  return {};
}

Result<void> Producer::Impl::begin() {
  VARVE_TRY_ASSIGN(const auto lock, enter());
  if (options_.transactional_id.empty())
    return Error(Errc::invalid_txn_state, "set ProducerOptions::transactional_id");
  if (in_transaction_) return Error(Errc::invalid_txn_state, "a transaction is already open");
  if (needs_init_ || service_->is_closed()) VARVE_TRY(init());
  if (embedded_ != nullptr) transaction_.producer = embedded_->begin_transaction(transaction_);
  in_transaction_ = true;
  return {};
}

Result<void> Producer::Impl::commit_offsets(Consumer::Impl& consumer) {
  if (consumer.service() != service_ || consumer.group().empty())
    return Error(Errc::invalid_group_id, "the consumer needs a group of the producer's broker");
  const auto added = service_->ask(AddOffsetsToTransaction{transaction_, consumer.group()});
  if (added != Errc::none) return error_of(added, "adding offsets to the transaction");
  begun_ = true;
  const auto committed = consumer.commit(transaction_);
  if (committed) return {};
  const Status status = to_status(committed.error());
  return error_of(status.code, status.message);
}

// Stores the remaining records and the offsets, which need not wait for each other. Only callers
// with the lock touch the batches of a transactional producer.
Result<void> Producer::Impl::write_transaction(Consumer::Impl* consumer) {
  std::optional<Append> last;
  if (const auto partitions = buffered_partitions(); partitions.size() == 1) {
    const TopicPartition& to = partitions.front();
    buffered_bytes_ = 0;
    last = start_append(to, topics_.at(to.topic).batches[to.partition], true);
  }
  write_all();
  auto offsets = consumer != nullptr && !failure_ ? commit_offsets(*consumer) : Result<void>();
  const Status stored = last ? last->wait().status : Status();
  (void)drain();
  if (!stored.ok() && !failure_) failure_ = append_error(stored);
  return failure_ ? Result<void>(*failure_) : offsets;
}

Result<void> Producer::Impl::commit(Consumer::Impl* consumer) {
  VARVE_TRY(service_->check_process());
  const std::lock_guard lock(mutex_);
  auto result = write_transaction(consumer);
  if (!result) {
    (void)roll_back(consumer);
    return result;
  }
  result = end(true);
  if (!result && consumer != nullptr) consumer->rewind();
  return result;
}

Result<void> Producer::Impl::abort(Consumer::Impl* consumer) {
  VARVE_TRY(service_->check_process());
  const std::lock_guard lock(mutex_);
  return roll_back(consumer);
}

Result<void> Producer::Impl::roll_back(Consumer::Impl* consumer) {
  for (auto& [name, topic] : topics_) topic.batches.clear();
  buffered_bytes_ = 0;
  (void)drain();
  if (consumer != nullptr) consumer->rewind();
  return end(false);
}

Result<void> Producer::Impl::end(bool commit) {
  Errc error = Errc::none;
  if (std::exchange(begun_, false)) {
    error = commit && may_work_here() ? embedded_->commit_transaction(transaction_)
                                      : service_->ask(EndTransaction{transaction_, commit});
  }
  needs_init_ = failure_ || error != Errc::none;
  failure_.reset();
  enlisted_.clear();
  in_transaction_ = false;
  // The coordinator may have stored the decision before it was lost.
  if (is_retriable(error)) error = Errc::coordinator_not_available;
  if (error != Errc::none) return error_of(error, "ending the transaction");
  return {};
}

Producer::Producer(std::shared_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Producer::Producer(Producer&&) noexcept = default;
Producer& Producer::operator=(Producer&& other) noexcept {
  if (this == &other) return *this;
  end_producer(impl_);
  impl_ = std::move(other.impl_);
  return *this;
}
Producer::~Producer() { end_producer(impl_); }

Result<Location> Producer::append(std::string_view topic, const AnyRecord& record) {
  return impl_->append(topic, record.view());
}
Result<std::vector<Location>> Producer::append_batch(std::string_view topic,
                                                     std::span<const Record> records) {
  return impl_->append_batch(topic, records);
}
Result<void> Producer::append_async(std::string_view topic, const AnyRecord& record,
                                    AppendHandler done) {
  const std::shared_ptr<Impl> impl = impl_;  // `done` may destroy this Producer inside the call
  return impl->async().append(topic, record.view(), std::move(done));
}
Result<void> Producer::send(std::string_view topic, const AnyRecord& record) {
  return impl_->send(topic, record.view());
}
Result<void> Producer::flush() { return impl_->flush(); }

Result<Transaction> Producer::begin() {
  VARVE_TRY(impl_->begin());
  return Transaction(impl_);
}

Transaction::Transaction(std::shared_ptr<Producer::Impl> producer) noexcept
    : producer_(std::move(producer)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction::~Transaction() {
  if (producer_ && producer_->is_inherited()) abandon(producer_);
  if (producer_) producer_->abandon_transaction();
  detail::dispose(producer_, [](Producer::Impl& producer) { producer.abort_abandoned(); });
}

Result<void> Transaction::commit() {
  return producer_ ? std::exchange(producer_, nullptr)->commit(nullptr) : transaction_ended();
}
Result<void> Transaction::commit(Consumer& consumer) {
  return producer_ ? std::exchange(producer_, nullptr)->commit(consumer.impl_.get())
                   : transaction_ended();
}
Result<void> Transaction::abort() {
  return producer_ ? std::exchange(producer_, nullptr)->abort(nullptr) : transaction_ended();
}
Result<void> Transaction::abort(Consumer& consumer) {
  return producer_ ? std::exchange(producer_, nullptr)->abort(consumer.impl_.get())
                   : transaction_ended();
}

}  // namespace varve::inline v0::stream
