// A broker on simulated disks with a settable clock, and blocking forms of the Service's calls.
#pragma once

#include <atomic>
#include <limits>
#include <map>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/format/records.hpp"
#include "support/catch.hpp"
#include "support/comes_true.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/logger.hpp"
#include "varve/memory_storage.hpp"
#include "varve/stream/broker.hpp"

namespace Catch {
template <>
struct StringMaker<varve::stream::Errc> {
  static std::string convert(varve::stream::Errc code) { return std::string(to_text(code)); }
};
}  // namespace Catch

namespace varve::stream {

using namespace std::chrono_literals;
using test::comes_true;
using Strings = std::vector<std::string>;

inline constexpr Millis patience = 60s;

template <class T>
Errc code_of(const Result<T>& result) {
  return result.has_value() ? Errc::none : to_status(result.error()).code;
}

// Every folder is a FaultyStorage, and all of them lose power at the same moment.
class FaultyVolume final : public Volume {
 public:
  std::string describe() const override { return "/faulty"; }  // a path gets a journal
  std::string boot_id() const override { return std::to_string(boots); }

  Result<std::shared_ptr<StorageBackend>> open(std::string_view name, bool create) override {
    const std::lock_guard lock(mutex_);
    if (dead_) return Error(std::make_error_code(std::errc::io_error));
    const auto found = folders_.find(std::string(name));
    if (found != folders_.end()) return std::shared_ptr<StorageBackend>(found->second);
    if (!create) return Error(std::make_error_code(std::errc::no_such_file_or_directory));
    auto storage = std::make_shared<FaultyStorage>(make_memory_storage());
    storage->on_call([this](StorageOp, std::string_view) {
      const std::lock_guard counting(mutex_);
      if (calls_left_ > 0 && --calls_left_ == 0) fail_all();
    });
    if (everywhere_) storage->inject(*everywhere_);
    return std::shared_ptr<StorageBackend>(folders_[std::string(name)] = storage);
  }

  Result<void> remove(std::string_view name) override {
    const std::lock_guard lock(mutex_);
    if (dead_ || keeps_folders) return Error(std::make_error_code(std::errc::io_error));
    if (folders_.erase(std::string(name)) != 0 && std::exchange(everywhere_, std::nullopt))
      for (const auto& [other, storage] : folders_) storage->clear_faults();
    return {};
  }

  // The folder whose name begins with `prefix`, or null.
  std::shared_ptr<FaultyStorage> folder(const std::string& prefix) {
    const std::lock_guard lock(mutex_);
    const auto found = folders_.lower_bound(prefix);
    return found != folders_.end() && found->first.starts_with(prefix) ? found->second : nullptr;
  }

  // Until a folder is removed.
  void fill_disk() {
    const std::lock_guard lock(mutex_);
    everywhere_ = {{StorageOp::allocate, StorageOp::write},
                   "",
                   0,
                   forever,
                   make_error_code(varve::Errc::no_space)};
    for (const auto& [name, storage] : folders_) storage->inject(*everywhere_);
  }

  void clear_faults() {
    const std::lock_guard lock(mutex_);
    everywhere_.reset();
    for (const auto& [name, storage] : folders_) storage->clear_faults();
  }

  // From now on, or from that many storage calls on, nothing reaches the disk.
  void lose_power(std::uint64_t after_calls = 0) {
    const std::lock_guard lock(mutex_);
    calls_left_ = after_calls;
    if (after_calls == 0) fail_all();
  }

  void restore_power(PowerCut cut) {
    ++boots;
    std::unique_lock lock(mutex_);
    calls_left_ = 0;
    dead_ = false;
    const auto all = folders_;
    lock.unlock();
    for (const auto& [name, storage] : all) {
      storage->clear_faults();
      ++cut.seed;
      storage->cut_power(cut).value();
      storage->lock().value();  // makes it writable again
    }
  }

  std::atomic<bool> keeps_folders{false};
  std::atomic<int> boots{1};

 private:
  static constexpr std::uint64_t forever = std::numeric_limits<std::uint32_t>::max();

  void fail_all() {
    dead_ = true;
    for (const auto& [name, storage] : folders_) storage->inject({.times = forever});
  }

  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<FaultyStorage>> folders_;
  std::optional<Fault> everywhere_;
  std::uint64_t calls_left_ = 0;
  bool dead_ = false;
};

class TestClock final : public Environment {
 public:
  Timestamp now() noexcept override { return Timestamp(Millis(now_ms_.load())); }
  std::uint64_t random() noexcept override {
    const std::lock_guard lock(mutex_);
    return engine_();
  }
  void advance(Millis by) { now_ms_ += by.count(); }

 private:
  std::atomic<std::int64_t> now_ms_{1'700'000'000'000};
  std::mutex mutex_;
  std::mt19937_64 engine_{7};
};

class EventNames final : public Logger {
 public:
  void log(const LogEvent& event) override {
    const std::lock_guard lock(mutex_);
    ++counts_[std::string(event.name)];
  }
  int count(const std::string& name) {
    const std::lock_guard lock(mutex_);
    return counts_[name];
  }

 private:
  std::mutex mutex_;
  std::map<std::string, int> counts_;
};

inline Buffer batch_of(const Strings& values, const BatchOptions& options = {}) {
  BatchBuilder builder;
  for (const std::string& value : values)
    builder.add({bytes(std::string_view(value).substr(0, 1)), bytes(value)}, Timestamp(1000ms));
  return builder.finish(options).value();
}

inline Strings values_in(FetchedPartition fetched, std::int64_t& from) {
  Strings values;
  FetchedRecords records(std::move(fetched), from);
  while (const auto record = records.next().value())
    values.emplace_back(record->value ? text(*record->value) : "null");
  from = records.next_offset();
  return values;
}

// Unless a test says otherwise, calls are about partition 0 of the topic "t".
struct ServiceCalls {
  virtual ~ServiceCalls() = default;
  virtual Service& service() = 0;

  template <class R>
  typename R::Reply ask(R request) {
    return service().ask(std::move(request));
  }

  // The same without waiting.
  template <class R>
  std::future<typename R::Reply> send(R request) {
    return start<typename R::Reply>(&Service::send<R>, std::move(request));
  }

  // For other members of Service and those of Catalog: call<Status>(&Catalog::delete_topic, "t")
  template <class T, class Member, class... Args>
  T call(Member member, Args... args) {
    return start<T>(member, std::move(args)...).get();
  }

  template <class T, class Member, class Class, class... Args>
  std::future<T> start(Member Class::*member, Args... args) {
    auto promise = std::make_shared<std::promise<T>>();
    const Done<T> done = [promise](T value) { promise->set_value(std::move(value)); };
    if constexpr (std::same_as<Class, Catalog>)
      (service().catalog().*member)(std::move(args)..., done);
    else
      (service().*member)(std::move(args)..., done);
    return promise->get_future();
  }

  void create(const std::string& name = "t", std::uint32_t partitions = 1,
              TopicConfig config = {}) {
    const CreateTopicRequest request{name, static_cast<std::int32_t>(partitions),
                                     std::move(config)};
    call<TopicResult>(&Catalog::create_topic, request).status.result().value();
  }

  ProduceResult produce(Buffer batch, TopicPartition to = {"t", 0}, Ack ack = Ack::disk) {
    return call<ProduceResult>(&Service::produce,
                               make_produce_request(std::move(to), std::move(batch), ack));
  }

  FetchedPartition fetch(std::int64_t offset, Isolation isolation = Isolation::read_committed,
                         const TopicPartition& from = {"t", 0}) {
    return call<FetchResult>(&Service::fetch, FetchRequest{{{from, offset}}, isolation}).at(0);
  }

  OffsetResult offset(std::int64_t time, const TopicPartition& of = {"t", 0}) {
    return ask(ListOffset{of, time});
  }

  Strings read(Isolation isolation = Isolation::read_committed,
               const TopicPartition& from = {"t", 0}) {
    Strings all;
    for (std::int64_t next = offset(ListOffset::earliest, from).offset;;) {
      FetchedPartition fetched = fetch(next, isolation, from);
      if (fetched.status.code == Errc::offset_out_of_range) return read(isolation, from);
      fetched.status.result().value();
      if (fetched.batches.empty()) return all;
      for (std::string& value : values_in(std::move(fetched), next))
        all.push_back(std::move(value));
    }
  }

  ProducerId init(std::optional<std::string> id = std::nullopt, Millis timeout = 10min) {
    const auto result = ask(InitProducer{std::move(id), timeout});
    result.status.result().value();
    return result.producer;
  }

  Errc commit(const MemberRef& member, std::int64_t value, const TopicPartition& of = {"t", 0}) {
    return ask(CommitOffsets{member, {{of, value}}}).items.at(0);
  }

  CommittedOffset committed(const std::string& group, const TopicPartition& of = {"t", 0}) {
    return ask(FetchOffsets{group, {{of}}, true}).offsets.at(0);
  }
};

struct Rig final : ServiceCalls {
  std::shared_ptr<FaultyVolume> volume = std::make_shared<FaultyVolume>();
  std::shared_ptr<TestClock> clock = std::make_shared<TestClock>();
  BrokerOptions options;
  std::optional<Broker> broker;

  explicit Rig(const std::function<void(BrokerOptions&)>& adjust = {}) {
    options.environment = clock;
    options.threads = 3;
    options.topic_defaults = {{"segment.bytes", "65536"}};
    options.groups.initial_rebalance_delay = 0ms;
    options.groups.session_timeout_min = 1ms;
    if (adjust) adjust(options);
    restart();
  }

  void restart() {
    broker.reset();
    broker.emplace(Broker::open(volume, options).value());
  }

  // By default all that was not synced is lost.
  void cut_power(PowerCut cut = {0, 0.0}) {
    volume->lose_power();
    broker.reset();
    volume->restore_power(cut);
    restart();
  }

  Service& service() override { return *broker->service(); }
};

template <class T>
bool is_ready(const std::future<T>& future) {
  return future.wait_for(0ms) == std::future_status::ready;
}

}  // namespace varve::stream
