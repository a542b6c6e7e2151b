// MailLoop: stands in for a server's socket thread, so that handlers run without a socket.
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>

#include "net/mailbox.hpp"

namespace varve::fuzz {

// The owner must close the mailbox before it destroys the loop.
class MailLoop {
 public:
  const std::shared_ptr<net::Mailbox>& mailbox() const noexcept { return mailbox_; }

  // Runs the posted jobs on this thread.
  template <class Condition>
  void run_until(const Condition& is_done) {
    while (!is_done()) {
      std::unique_lock lock(mutex_);
      mail_arrived_.wait(lock, [this] { return std::exchange(has_mail_, false); });
      lock.unlock();
      for (const net::Mailbox::Job& job : mailbox_->take()) job();
    }
  }

 private:
  std::mutex mutex_;
  std::condition_variable mail_arrived_;
  bool has_mail_ = false;
  std::shared_ptr<net::Mailbox> mailbox_ = std::make_shared<net::Mailbox>([this] {
    const std::lock_guard lock(mutex_);
    has_mail_ = true;
    mail_arrived_.notify_one();
  });
};

}  // namespace varve::fuzz
