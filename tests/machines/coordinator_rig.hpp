// What a coordinator needs in a model test: a context with the model's clock, and a table in memory.
#pragma once

#include <deque>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "machines/model_run.hpp"
#include "stream/base/context.hpp"
#include "stream/table/store.hpp"

namespace varve::test::machines {

class ModelEnvironment final : public Environment {
 public:
  explicit ModelEnvironment(const ModelRun& run) : run_(run) {}
  Timestamp now() noexcept override { return Timestamp(stream::Millis(run_.now_ms())); }
  std::uint64_t random() noexcept override { return split_mix(++draws); }

  std::uint64_t draws = 0;  // a test that sets it back gets the same numbers again

 private:
  const ModelRun& run_;
};

// Its writes end when the test says so, in the ways of a Table and of a ReplicatedTable.
class ModelStore final : public stream::Store {
 public:
  enum class Outcome : std::uint8_t { stored, refused, unknown };

  explicit ModelStore(ModelRun& run) : run_(run) {}

  std::optional<std::string> get(std::string_view key) const override {
    const auto found = values_.find(key);
    return found == values_.end() ? std::nullopt : std::optional(found->second);
  }
  Changes scan(std::string_view prefix) const override {
    Changes all;
    for (const auto& [key, value] : values_)
      if (key.starts_with(prefix)) all.push_back({key, value});
    return all;
  }
  void enqueue(Changes changes, stream::Done<stream::Status> done) override {
    queue_.push_back({std::move(changes), std::move(done)});
  }
  void kick() override { kicked_ = queue_.size(); }
  Error undecodable() const override { return {Errc::corrupt, "the model's table"}; }
  stream::Errc refusal() const override { return refusal_; }
  stream::Task guard(stream::Task task) const override {
    return [this, life = life_, task = std::move(task)] {
      if (life == life_) task();
    };
  }

  bool is_idle() const { return queue_.empty(); }
  const Changes& next() const { return queue_.front().changes; }
  std::vector<Changes> queued() const {
    std::vector<Changes> all;
    all.reserve(queue_.size());
    for (const Write& write : queue_) all.push_back(write.changes);
    return all;
  }
  bool has_doubtful_writes() const { return !doubtful_.empty(); }

  // A barrier always succeeds on a single node.
  Outcome draw_outcome(bool may_fail) {
    if (!may_fail || next().empty() || run_.one_in(2)) return Outcome::stored;
    return run_.one_in(2) ? Outcome::refused : Outcome::unknown;
  }

  // A write of unknown outcome fails, but a crash may bring it back until another is stored.
  void end_next(Outcome outcome) {
    run_.expect(kicked_ > 0, "each write is followed by kick()");
    Write write = std::move(queue_.front());
    queue_.pop_front();
    --kicked_;
    if (outcome == Outcome::stored && !write.changes.empty()) doubtful_.clear();
    if (outcome == Outcome::stored) apply(write.changes);
    if (outcome == Outcome::unknown) doubtful_.push_back(write.changes);
    if (!write.done) return;
    write.done({outcome == Outcome::stored ? stream::Errc::none : stream::Errc::storage_error});
  }
  void undo_doubtful_writes() { doubtful_.clear(); }

  // The node loses its leadership. All writes fail, and crash() may bring back those under way.
  void depose() {
    refusal_ = stream::Errc::not_coordinator;
    doubtful_ = queued();
    for (std::size_t sent = queue_.size(); !queue_.empty();
         sent -= std::min<std::size_t>(sent, 1)) {
      const Write write = std::move(queue_.front());
      queue_.pop_front();
      if (write.done) write.done({sent > 0 ? stream::Errc::request_timed_out : refusal_});
    }
  }

  // Keeps a prefix of the doubtful writes or of the queued ones. Returns whether there was any.
  bool crash() {
    if (!queue_.empty() && (doubtful_.empty() || run_.one_in(2))) doubtful_ = queued();
    doubtful_.resize(run_.pick(doubtful_.size() + 1));
    const bool keeps_any = !doubtful_.empty();
    for (const Changes& changes : std::exchange(doubtful_, {})) apply(changes);
    queue_.clear();
    kicked_ = 0;
    refusal_ = stream::Errc::none;
    ++life_;
    return keeps_any;
  }

  void apply(const Changes& changes) {
    for (const stream::KeyValue& change : changes) {
      if (change.value)
        values_[change.key] = *change.value;
      else
        values_.erase(change.key);
    }
  }

 private:
  struct Write {
    Changes changes;
    stream::Done<stream::Status> done;
  };

  void go_offline(std::string_view rule) override { run_.expect(false, rule); }

  ModelRun& run_;
  std::map<std::string, std::string, std::less<>> values_;
  std::deque<Write> queue_;
  std::size_t kicked_ = 0;  // of the queue
  std::vector<Changes> doubtful_;
  stream::Errc refusal_ = stream::Errc::none;
  std::uint64_t life_ = 0;
};

class CoordinatorRig {
 public:
  explicit CoordinatorRig(ModelRun& run)
      : environment(std::make_shared<ModelEnvironment>(run)), run_(run) {
    context.options.environment = environment;
  }

  // Calls `begin` and `finish` in turn, until `begin` returns false or the model has failed. Both
  // run on the timer thread, so the timers that are due run between them, and at no other time.
  void run_steps(std::function<bool()> begin, std::function<void()> finish) {
    begin_ = std::move(begin);
    finish_ = std::move(finish);
    if (!run_.expect(context.executor.start(3).has_value(), "the executor starts")) return;
    after_timers([this] { step(); });
    ended_.get_future().wait();
    context.executor.stop();
  }

  const std::shared_ptr<ModelEnvironment> environment;
  stream::Context context{};

 private:
  void step() {
    if (!run_.ok() || !begin_()) return ended_.set_value();
    after_timers([this] {
      finish_();
      after_timers([this] { step(); });
    });
  }

  void after_timers(stream::Task task) {
    context.executor.at(stream::Clock::now(), [this, task = std::move(task)] {
      if (run_.expect(detail::guarded(task), "a step does not throw")) return;
      ended_.set_value();
    });
  }

  ModelRun& run_;
  std::function<bool()> begin_;
  std::function<void()> finish_;
  std::promise<void> ended_;
};

}  // namespace varve::test::machines
