// The state of a Producer and of its transaction.
#pragma once

#include <atomic>
#include <condition_variable>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/client/async_appends.hpp"
#include "stream/client/shared_partitioner.hpp"
#include "stream/format/records.hpp"
#include "stream/node/local_node.hpp"
#include "varve/stream/producer.hpp"

namespace varve::inline v0::stream {

// Only transactions need sequences: the Service of a cluster makes other batches idempotent.
// After init(), the public members may be called from any thread.
struct Producer::Impl {
  Impl(std::shared_ptr<Service> service, ProducerOptions options);
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  // Gets the next epoch of the transactional id, if there is one.
  Result<void> init();
  // Waits for the handlers of append_async(), and flushes.
  void close();

  Result<Location> append(std::string_view topic, const Record& record);
  Result<std::vector<Location>> append_batch(std::string_view topic,
                                             std::span<const Record> records);
  Result<void> send(std::string_view topic, const Record& record);
  Result<void> flush();
  AsyncAppends& async() noexcept { return async_; }

  Result<void> begin();
  Result<void> commit(Consumer::Impl* consumer);
  Result<void> abort(Consumer::Impl* consumer);
  // Has the next call, or abort_abandoned(), abort the transaction. Does not wait.
  void abandon_transaction() noexcept { abandoned_ = true; }
  void abort_abandoned() { (void)enter(); }

  bool is_inherited() const noexcept { return service_->is_inherited(); }

 private:
  struct Topic {
    TopicPtr metadata{};
    std::size_t batch_bytes = 0;  // of records
    bool needs_keys = false;
    std::map<std::int32_t, BatchBuilder> batches{};
  };
  // Shared with the broker's threads.
  struct InFlight {
    std::mutex mutex;
    std::condition_variable changed;
    std::size_t bytes = 0;
    std::optional<Error> error;               // the first of a batch from send()
    std::optional<Status> transaction_error;  // the first of an append in a transaction
  };

  struct Append;

  // Takes the lock, after all that earlier calls have left to do.
  Result<std::unique_lock<std::mutex>> enter();
  // These do not wait for the broker outside a transaction. write() requires batches_mutex_.
  void write_batch_of(const std::string& topic, std::int32_t partition);
  void write(TopicPartition to, BatchBuilder& builder);
  Result<Buffer> seal(const TopicPartition& to, BatchBuilder& builder);
  void reserve(std::size_t bytes);
  void note_error(const Error& error);

  // The members below require the lock.
  Result<Topic*> resolve(std::string_view name);
  Result<std::int32_t> route(const Topic& topic, const Record& record);
  Result<void> enlist(std::vector<TopicPartition> partitions);
  void await_room();
  Append start_append(TopicPartition to, BatchBuilder& builder, bool on_this_thread);
  std::vector<TopicPartition> buffered_partitions() const;
  void write_all();
  Result<void> write_transaction(Consumer::Impl* consumer);
  Result<void> drain();
  Result<void> roll_back(Consumer::Impl* consumer);
  Result<void> commit_offsets(Consumer::Impl& consumer);
  Result<void> end(bool commit);
  Error error_of(Errc code, std::string context) const;
  Error append_error(const Status& status) const;
  bool may_work_here() const;
  Timestamp now() const { return service_->options().environment->now(); }

  const std::shared_ptr<Service> service_;
  EmbeddedAccess* const embedded_ = embedded_access(*service_);  // null in a cluster
  ProducerOptions options_;
  SharedPartitioner partitioner_{std::move(options_.partitioner)};
  AsyncAppends async_{*service_, options_, partitioner_,
                      [this](const std::string& topic, std::int32_t partition) {
                        write_batch_of(topic, partition);
                      }};

  std::mutex mutex_;  // the broker's threads never take it
  // For the batches, and to add a topic. Taken after mutex_, or alone by append_async(). Recursive,
  // because the broker may call a handler inside produce().
  std::recursive_mutex batches_mutex_;
  std::map<std::string, Topic, std::less<>> topics_;
  std::size_t buffered_bytes_ = 0;
  const std::shared_ptr<InFlight> in_flight_ = std::make_shared<InFlight>();
  std::set<std::thread::id> senders_;        // since the last flush
  std::map<std::thread::id, Error> untold_;  // errors that another thread's flush has found

  TransactionRef transaction_;
  bool in_transaction_ = false;
  std::atomic<bool> abandoned_{false};
  bool begun_ = false;            // the coordinator knows of the transaction
  bool needs_init_ = false;       // after an error, the sequences are unknown
  std::optional<Error> failure_;  // of a record of the transaction
  std::set<TopicPartition> enlisted_;
  // By producer id, topic and partition.
  std::map<std::tuple<std::int64_t, Uuid, std::int32_t>, std::uint32_t> sequences_;
};

}  // namespace varve::inline v0::stream
