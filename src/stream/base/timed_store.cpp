#include "stream/base/timed_store.hpp"

#include <utility>

#include "varve/tier/object_store.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Work store_requests{
    "requests to the object store", Millis(10'000), checks::store_hung,
    "check the store and the network to it; uploads and reads of archived records wait, and the "
    "disk can fill"};

class TimedStore final : public tier::ObjectStore {
 public:
  TimedStore(std::shared_ptr<ObjectStore> store, std::shared_ptr<Outcomes> outcomes)
      : store_(std::move(store)), outcomes_(std::move(outcomes)) {}

  std::string describe() const override { return store_->describe(); }
  bool needs_md5() const noexcept override { return store_->needs_md5(); }
  tier::StoreStatistics statistics() const noexcept override { return store_->statistics(); }

  // An upload shows no progress, so it gets another second for each MiB.
  Result<void> put(std::string_view key, const tier::Body& body,
                   const std::stop_token& stop) override {
    const auto request =
        outcomes_->begin(store_requests, {}, std::chrono::seconds(body.size() >> 20));
    return store_->put(key, body, stop);
  }
  Result<std::uint64_t> get(std::string_view key, const tier::Sink& sink,
                            const std::stop_token& stop) override {
    const auto request = outcomes_->begin(store_requests);
    const auto receive = [&](std::uint64_t position, Bytes piece) {
      request->note_progress();
      return sink(position, piece);
    };
    return store_->get(key, receive, stop);
  }
  Result<std::vector<tier::ObjectInfo>> list(std::string_view prefix,
                                             const std::stop_token& stop) override {
    const auto request = outcomes_->begin(store_requests);
    return store_->list(prefix, stop);
  }
  Result<void> remove(std::string_view key, const std::stop_token& stop) override {
    const auto request = outcomes_->begin(store_requests);
    return store_->remove(key, stop);
  }

 private:
  const std::shared_ptr<ObjectStore> store_;
  const std::shared_ptr<Outcomes> outcomes_;
};

}  // namespace

std::shared_ptr<tier::ObjectStore> make_timed_store(std::shared_ptr<tier::ObjectStore> store,
                                                    std::shared_ptr<Outcomes> outcomes) {
  return std::make_shared<TimedStore>(std::move(store), std::move(outcomes));
}

}  // namespace varve::inline v0::stream
