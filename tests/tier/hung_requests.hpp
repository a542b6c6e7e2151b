// HungRequests: requests to a HookedStore that do not return.
#pragma once

#include <atomic>
#include <future>

#include "archive_rig.hpp"

namespace varve::test {

using RequestFilter = std::function<bool(std::string_view operation, std::string_view key)>;

// Makes those requests hang for as long as it lives.
class HungRequests {
 public:
  HungRequests(HookedStore& store, const RequestFilter& hangs) {
    store.before(
        [hangs, count = count_, ended = end_.get_future().share()](auto operation, auto key) {
          if (hangs(operation, key)) {
            ++*count;
            ended.wait();
          }
          return Result<void>();
        });
  }
  int count() const { return *count_; }

 private:
  std::promise<void> end_;
  std::shared_ptr<std::atomic<int>> count_ = std::make_shared<std::atomic<int>>(0);
};

}  // namespace varve::test
