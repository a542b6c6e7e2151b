// The C++ interfaces of the reading contract.
#include <future>
#include <utility>

#include "handover.hpp"
#include "source.hpp"
#include "varve/key_index.hpp"
#include "varve/shared_reader.hpp"
#include "varve/write_ahead.hpp"
#ifdef VARVE_PROBE_TIER
#include "varve/tier/stores.hpp"
#endif

namespace varve::probe {
namespace {

Step ending(const Result<void>& status) {
  return status ? Step{"end"} : Step{"error", status.error().message()};
}

class Plain : public Source {
 public:
  explicit Plain(Reader reader) : reader_(std::move(reader)) {}

  Step next() override {
    do {
      if (const auto record = reader_.next().value()) return record_step(*record);
    } while (!reader_.at_end() && wait());
    return {reader_.at_end() ? "end" : "timeout"};
  }

 protected:
  virtual bool wait() { return reader_.wait(patience).value(); }
  Reader& reader() { return reader_; }

 private:
  Reader reader_;
};

class Watched final : public Plain {
 public:
  using Plain::Plain;

 private:
  bool wait() override {
    std::promise<Result<void>> ready;
    auto result = ready.get_future();
    const Watch watch = reader().watch([&](const auto& why) { ready.set_value(why); }).value();
    if (result.wait_for(patience) != std::future_status::ready) return false;
    result.get().value();
    return true;
  }
};

// Commits whatever a read has returned, as a careless program would.
class Named final : public Plain {
 public:
  using Plain::Plain;

  Step next() override {
    (void)reader().commit(reader().next_offset());
    Step step = Plain::next();
    (void)reader().commit();
    return step;
  }
  void move_to(Offset offset) override { reader().seek(offset); }
};

class Shared final : public Source {
 public:
  explicit Shared(Reader reader) : jobs_(std::move(reader)) {}

  Step next() override {
    const auto job = jobs_.take(patience).value();
    if (!job) return {"timeout"};
    (void)jobs_.done(job->offset);
    return {"record", job->value.value()};
  }
  void move_to(Offset offset) override { jobs_.skip_to(offset).value(); }

 private:
  SharedReader jobs_;
};

Result<void> no_checkpoint(CheckpointReader& /*state*/) { return Errc::invalid_argument; }

class Subscribed final : public Source {
 public:
  Subscribed(const Log& log, Offset from, bool replays) {
    const auto handler = [this](const RecordView& record) {
      return handover_.give(record_step(record));
    };
    SubscribeOptions options;
    options.on_end = [this](const Result<void>& status) { ended_.set_value(ending(status)); };
    subscription_ = (replays ? log.replay(from, no_checkpoint, handler, options)
                             : log.subscribe(from, handler, options))
                        .value();
  }
  Subscribed(const Subscribed&) = delete;
  Subscribed& operator=(const Subscribed&) = delete;
  ~Subscribed() override { handover_.drain(); }

  Step next() override {
    if (auto record = handover_.take()) return *std::move(record);
    return subscription_->active() ? Step{"timeout"} : ending(subscription_->status());
  }
  Step next_in_child() override { return ending(subscription_->status()); }
  Step await_end() override {
    handover_.drain();
    return ended_.get_future().get();
  }

 private:
  Handover handover_;
  std::promise<Step> ended_;
  std::optional<Subscription> subscription_;
};

class ReplayedNow final : public Source {
 public:
  ReplayedNow(const Log& log, Offset from) : log_(log), next_(from) {}

  Step next() override {
    Step step{"end"};
    const auto apply = [&](const RecordView& record) {
      step = record_step(record);
      return false;
    };
    next_ = replay_now(log_, no_checkpoint, apply, {.from = next_}).value();
    return step;
  }

 private:
  const Log& log_;
  Offset next_;
};

class Indexed final : public Source {
 public:
  explicit Indexed(Log& log) : index_(log) {}

  void select(const std::string& key) override { key_ = key; }
  Step next() override {
    const auto record = index_.find(key_).value();
    return record ? Step{"record", record->value.value()} : Step{"end"};
  }

 private:
  KeyIndex index_;
  std::string key_;
};

#ifdef VARVE_PROBE_TIER
class Archived final : public Source {
 public:
  Archived(const Log& log, const std::string& directory, Offset from)
      : reader_(open_archive(directory).reader(from, &log)) {}

  Step next() override {
    do {
      if (const auto record = reader_.next().value()) return record_step(*record);
    } while (reader_.wait(patience).value());
    return {"timeout"};
  }

 private:
  tier::ArchiveReader reader_;
};
#endif

}  // namespace

#ifdef VARVE_PROBE_TIER
tier::Archive open_archive(const std::string& directory) {
  const auto store = tier::open_store("file://" + directory + ".archive").value();
  return tier::Archive::open(store).value();
}
#endif

std::unique_ptr<Source> open_source(Log& log, const Opening& how) {
  const Offset from = how.start.value_or(Offset{0});
  const auto named = [&] {
    return log.open_reader("worker", {.start = how.start, .ack = Ack::os}).value();
  };
  if (how.kind == "forwards") return std::make_unique<Plain>(log.reader(from));
  if (how.kind == "backwards")
    return std::make_unique<Plain>(
        log.reader(offset_max, {.until = how.start, .newest_first = true}));
  if (how.kind == "watch") return std::make_unique<Watched>(log.reader(from));
  if (how.kind == "named") return std::make_unique<Named>(named());
  if (how.kind == "shared") return std::make_unique<Shared>(named());
  if (how.kind == "keys") return std::make_unique<Indexed>(log);
  if (how.kind == "replay_now") return std::make_unique<ReplayedNow>(log, from);
#ifdef VARVE_PROBE_TIER
  if (how.kind == "archive") return std::make_unique<Archived>(log, how.directory, from);
#endif
  return std::make_unique<Subscribed>(log, from, how.kind == "replay");
}

}  // namespace varve::probe
