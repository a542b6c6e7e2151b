#include "simos/descriptors.hpp"

#include <algorithm>
#include <cstring>
#include <unordered_map>

#include "simos/real.hpp"

namespace varve::simos {
namespace {

constexpr int first_descriptor = 1 << 24;
int next_descriptor = first_descriptor;
std::unordered_map<int, std::shared_ptr<Descriptor>> descriptor_table;

}  // namespace

int add_descriptor(std::shared_ptr<Descriptor> descriptor, bool blocks) {
  const int number = descriptor->number = next_descriptor++;
  descriptor->blocks = blocks;
  descriptor_table.emplace(number, std::move(descriptor));
  this_thread->process->descriptors.insert(number);
  return number;
}

std::shared_ptr<Descriptor> find_descriptor(int number) {
  if (number < first_descriptor) return nullptr;
  const auto found = descriptor_table.find(number);
  return found != descriptor_table.end() ? found->second : nullptr;
}

bool close_descriptor(int number) {
  const auto descriptor = find_descriptor(number);
  if (!descriptor) return false;
  if (const auto epoll = find_as<Epoll>(descriptor->epoll))
    epoll->control(EPOLL_CTL_DEL, number, nullptr);
  descriptor_table.erase(number);
  descriptor->close();
  return true;
}

bool await_descriptors(Time deadline) { return scheduler().wait(&descriptor_table, deadline); }

ssize_t Descriptor::read(std::span<char> /*out*/) { return result_of(EINVAL); }
ssize_t Descriptor::write(std::span<const char> /*data*/) { return result_of(EINVAL); }

void Descriptor::notify() {
  if (const auto watcher = find_as<Epoll>(epoll)) watcher->mark(number);
  scheduler().wake(this);
  if (is_polled) scheduler().wake(&descriptor_table);
}

int Epoll::control(int operation, int watched, const epoll_event* event) {
  const auto descriptor = find_descriptor(watched);
  if (!descriptor) return result_of(EPERM);
  if (operation == EPOLL_CTL_DEL) {
    descriptor->epoll = -1;
    interests_.erase(watched);
    std::erase(marked_, watched);
  } else {
    descriptor->epoll = number;
    interests_[watched] = *event;
    mark(watched);
  }
  return 0;
}

void Epoll::mark(int watched) {
  if (std::find(marked_.begin(), marked_.end(), watched) == marked_.end())
    marked_.push_back(watched);
  scheduler().wake(this, 1);
}

int Epoll::wait(std::span<epoll_event> out, Time deadline) {
  for (;; scheduler().wait(this, deadline)) {
    std::size_t count = 0;
    for (std::size_t left = marked_.size(); left > 0 && count < out.size(); --left) {
      const int watched = marked_.front();
      marked_.pop_front();
      const epoll_event& wanted = interests_.at(watched);
      const std::uint32_t ready =
          find_descriptor(watched)->events() & (wanted.events | EPOLLERR | EPOLLHUP);
      if (ready == 0) continue;
      out[count++] = {ready, wanted.data};
      if ((wanted.events & EPOLLET) == 0) marked_.push_back(watched);
    }
    if (count != 0 || scheduler().now() >= deadline) return static_cast<int>(count);
  }
}

ssize_t Counter::read(std::span<char> out) {
  while (count_ == 0 && blocks) scheduler().wait(this);
  if (count_ == 0) return result_of(EAGAIN);
  std::memcpy(out.data(), &count_, sizeof count_);
  count_ = 0;
  return sizeof count_;
}

ssize_t Counter::write(std::span<const char> data) {
  std::uint64_t added = 0;
  std::memcpy(&added, data.data(), sizeof added);
  count_ += added;
  notify();
  return sizeof added;
}

void Counter::expire_at(Time time) {
  count_ = 0;
  if (alarm_) scheduler().cancel(*std::exchange(alarm_, std::nullopt));
  if (time == never) return;
  alarm_ = scheduler().at(time, [this] {
    alarm_.reset();
    count_ = 1;
    notify();
  });
}

}  // namespace varve::simos
