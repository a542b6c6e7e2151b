// Descriptors that exist only in the simulation, and epoll for them.
#pragma once

#include <sys/epoll.h>

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <span>

#include "simos/scheduler.hpp"

namespace varve::simos {

// Calls return what the system call would, and set errno.
class Descriptor {
 public:
  Descriptor() = default;
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  virtual ~Descriptor() = default;

  virtual std::uint32_t events() const = 0;  // EPOLLIN and so on, which equal those of poll()
  virtual ssize_t read(std::span<char> out);
  virtual ssize_t write(std::span<const char> data);
  virtual void close() {}

  // events() may have changed.
  void notify();

  int number = -1;
  int epoll = -1;  // the one that watches it
  bool blocks = true;
  bool is_polled = false;
};

// The numbers are above those of the kernel, and are not reused.
int add_descriptor(std::shared_ptr<Descriptor> descriptor, bool blocks = true);
std::shared_ptr<Descriptor> find_descriptor(int number);  // null if it is not simulated
bool close_descriptor(int number);

template <class Kind>
std::shared_ptr<Kind> find_as(int number) {
  return std::dynamic_pointer_cast<Kind>(find_descriptor(number));
}

// Waits for a notify() of any descriptor that is polled.
bool await_descriptors(Time deadline = never);

class Epoll final : public Descriptor {
 public:
  std::uint32_t events() const override { return 0; }
  int control(int operation, int watched, const epoll_event* event);
  int wait(std::span<epoll_event> out, Time deadline);
  void mark(int watched);

 private:
  std::map<int, epoll_event> interests_;
  std::deque<int> marked_;
};

// An eventfd or a timerfd.
class Counter final : public Descriptor {
 public:
  explicit Counter(std::uint64_t count) : count_(count) {}
  std::uint32_t events() const override { return count_ != 0 ? EPOLLIN | EPOLLOUT : EPOLLOUT; }
  ssize_t read(std::span<char> out) override;
  ssize_t write(std::span<const char> data) override;
  void close() override { expire_at(never); }
  void expire_at(Time time);

 private:
  std::uint64_t count_;
  std::optional<Alarms::iterator> alarm_;
};

}  // namespace varve::simos
