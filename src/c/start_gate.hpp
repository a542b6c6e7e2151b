// StartGate: holds a handler back until the call that registers it has stored its handle.
#pragma once

#include <memory>
#include <mutex>

namespace varve::inline v0::c {

// Closed for as long as it exists. Do not wait for the handler meanwhile.
class StartGate {
 public:
  // Returns a function that waits for the gate, and may outlive it.
  auto waiter() const {
    return [mutex = mutex_] { const std::lock_guard passed(*mutex); };
  }

 private:
  std::shared_ptr<std::mutex> mutex_ = std::make_shared<std::mutex>();
  std::lock_guard<std::mutex> closed_{*mutex_};
};

}  // namespace varve::inline v0::c
