#include "stream/base/timed_store.hpp"

#include <list>
#include <mutex>

#include <fmt/format.h>

#include "stream/api/checks.hpp"
#include "stream/base/executor.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::inline v0::stream {
namespace {

class TimedStore final : public tier::ObjectStore {
 public:
  TimedStore(std::shared_ptr<ObjectStore> store, FindingBoard& board)
      : store_(std::move(store)), source_(board, [this](Findings& all) { report(all); }) {}

  std::string describe() const override { return store_->describe(); }
  bool needs_md5() const noexcept override { return store_->needs_md5(); }
  tier::StoreStatistics statistics() const noexcept override { return store_->statistics(); }

  // An upload shows no progress, so it gets another second for each MiB.
  Result<void> put(std::string_view key, const tier::Body& body,
                   const std::stop_token& stop) override {
    const Request request(*this, std::chrono::seconds(body.size() >> 20));
    return store_->put(key, body, stop);
  }
  Result<std::uint64_t> get(std::string_view key, const tier::Sink& sink,
                            const std::stop_token& stop) override {
    const Request request(*this);
    const auto receive = [&](std::uint64_t position, Bytes piece) {
      request.note_progress();
      return sink(position, piece);
    };
    return store_->get(key, receive, stop);
  }
  Result<std::vector<tier::ObjectInfo>> list(std::string_view prefix,
                                             const std::stop_token& stop) override {
    const Request request(*this);
    return store_->list(prefix, stop);
  }
  Result<void> remove(std::string_view key, const std::stop_token& stop) override {
    const Request request(*this);
    return store_->remove(key, stop);
  }

 private:
  static constexpr std::chrono::seconds patience{10};

  struct Wait {
    Clock::time_point since;
    Clock::duration allowed;
  };

  class Request {
   public:
    explicit Request(TimedStore& owner, Clock::duration extra = {}) : owner_(owner) {
      const std::lock_guard lock(owner_.mutex_);
      wait_ = owner_.waits_.insert(owner_.waits_.end(), {Clock::now(), patience + extra});
    }
    Request(const Request&) = delete;
    Request& operator=(const Request&) = delete;
    ~Request() {
      const std::lock_guard lock(owner_.mutex_);
      owner_.waits_.erase(wait_);
    }

    void note_progress() const {
      const std::lock_guard lock(owner_.mutex_);
      wait_->since = Clock::now();
    }

   private:
    TimedStore& owner_;
    std::list<Wait>::iterator wait_;
  };

  void report(Findings& all) {
    const Clock::time_point now = Clock::now();
    Clock::duration longest{};
    {
      const std::lock_guard lock(mutex_);
      for (const Wait& one : waits_)
        if (now - one.since > one.allowed) longest = std::max(longest, now - one.since);
    }
    if (longest == Clock::duration()) return;
    all.emplace_back(checks::store_hung,
                     fmt::format("a request to the object store {} has been waiting for {} s, so "
                                 "uploads and reads of archived records wait too",
                                 describe(), longest / std::chrono::seconds(1)),
                     "check the store and the network to it before the disk fills");
  }

  const std::shared_ptr<ObjectStore> store_;
  std::mutex mutex_;
  std::list<Wait> waits_;
  FindingSource source_;
};

}  // namespace

std::shared_ptr<tier::ObjectStore> make_timed_store(std::shared_ptr<tier::ObjectStore> store,
                                                    FindingBoard& board) {
  return std::make_shared<TimedStore>(std::move(store), board);
}

}  // namespace varve::inline v0::stream
