// IdleDescriptors: closes the descriptors of an idle directory, and opens them again at the next use.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string_view>
#include <vector>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {

// Thread-safe. A descriptor may be used only while a Use exists.
class IdleDescriptors {
  struct EndUse {
    void operator()(IdleDescriptors* owner) const noexcept { --owner->users_; }
  };

 public:
  using Use = std::unique_ptr<IdleDescriptors, EndUse>;

  // Owns descriptors. Holders are closed from the last to the first, and opened in order.
  class Holder {
   public:
    // Returns false to keep the earlier holders open.
    virtual bool close_idle() = 0;
    // Does nothing if it is open.
    virtual Result<void> reopen() = 0;
    virtual void on_renamed(std::string_view /*from*/, std::string_view /*to*/) {}

   protected:
    ~Holder() = default;
  };

  void add(Holder& holder) {
    const std::lock_guard lock(mutex_);
    holders_.push_back(&holder);
  }

  // Calls `last` while no descriptor is being closed or opened.
  template <class Last>
  void remove(Holder& holder, const Last& last) noexcept {
    const std::lock_guard lock(mutex_);
    std::erase(holders_, &holder);
    last();
  }

  void on_renamed(std::string_view from, std::string_view to) {
    const std::lock_guard lock(mutex_);
    for (Holder* holder : holders_) holder->on_renamed(from, to);
  }

  Result<Use> use() {
    ++users_;
    Use held(this);
    if (!closed_) return held;
    const std::lock_guard lock(mutex_);
    if (!closed_) return held;
    for (Holder* holder : holders_) {
      const auto opened = holder->reopen();
      if (opened) continue;
      close_all();  // others may be short of descriptors too
      return opened.error();
    }
    closed_ = false;
    return held;
  }

  // Does nothing while they are in use.
  void close() {
    const std::lock_guard lock(mutex_);
    // Either a concurrent use() sees the flag, or this sees its count.
    if (closed_.exchange(true)) return;
    if (users_ != 0) {
      closed_ = false;
      return;
    }
    close_all();
  }

 private:
  void close_all() {
    auto holder = holders_.rbegin();
    while (holder != holders_.rend() && (*holder)->close_idle()) ++holder;
  }

  std::mutex mutex_;
  std::vector<Holder*> holders_;
  std::atomic<unsigned> users_{0};
  std::atomic<bool> closed_{false};
};

}  // namespace varve::inline v0::detail
