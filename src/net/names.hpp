// Names: what the host names in addresses stand for, for the node's thread, which must not wait for
// name servers. Each is looked up by a thread of its own, so that one which nobody knows any more
// does not hold up the others.
#pragma once

#include <chrono>
#include <cstdlib>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "net/address.hpp"
#include "net/socket.hpp"
#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::net {

class Names {
  using Clock = std::chrono::steady_clock;
  using Answer = std::pair<Endpoints, asio::error_code>;

 public:
  class Name {
   public:
    bool is_looked_up() const noexcept { return answer_.valid(); }      // at the moment
    const Endpoints& endpoints() const noexcept { return endpoints_; }  // that were found last
    const std::string& error() const noexcept { return error_; }  // why none were found after that

   private:
    friend class Names;
    std::future<Answer> answer_{};
    std::unique_ptr<detail::ServiceThread> thread_{};
    Clock::time_point good_until_{};
    Endpoints endpoints_{};
    std::string error_{};
  };

  // What HOST:PORT stands for. Has it looked up if the last answer is more than a second old,
  // whoever asked; take_answered() tells when there is a new one.
  const Name& find(const std::string& address) {
    Name& name = names_[address];
    if (name.is_looked_up() || Clock::now() < name.good_until_) return name;
    const HostPort parts = split_address(address);
    asio::error_code is_name;
    const asio::ip::address number = asio::ip::make_address(parts.host, is_name);
    if (!is_name) {
      const auto port = std::strtoul(parts.port.c_str(), nullptr, 10);
      name.endpoints_ = {{number, static_cast<asio::ip::port_type>(port)}};
      name.good_until_ = Clock::now() + good_for;
      return name;
    }
    const auto task = std::make_shared<std::packaged_task<Answer()>>([address] {
      asio::error_code error;
      Endpoints found = look_up(address, error);
      return Answer(std::move(found), error);
    });
    std::future<Answer> answer = task->get_future();
    if (auto thread = detail::ServiceThread::start("varve-resolve", [task] { (*task)(); })) {
      name.thread_ = *std::move(thread);
      name.answer_ = std::move(answer);
    } else {
      name.error_ = thread.error().message();
      name.good_until_ = Clock::now() + good_for;
    }
    return name;
  }

  // The addresses that were looked up since the last call. Those that nobody has asked for since
  // `long_ago` are forgotten.
  std::vector<std::string> take_answered(Clock::time_point long_ago) {
    std::vector<std::string> answered;
    for (auto& [address, name] : names_) {
      if (!name.is_looked_up() ||
          name.answer_.wait_for(std::chrono::seconds(0)) != std::future_status::ready)
        continue;
      name.thread_.reset();
      auto [endpoints, error] = name.answer_.get();
      name.error_ = error ? error.message() : "";
      if (!error) name.endpoints_ = std::move(endpoints);
      name.good_until_ = Clock::now() + good_for;
      answered.push_back(address);
    }
    std::erase_if(names_, [&](const auto& one) {
      return !one.second.is_looked_up() && one.second.good_until_ < long_ago;
    });
    return answered;
  }

 private:
  static constexpr std::chrono::seconds good_for{1};

  std::map<std::string, Name> names_;
};

}  // namespace varve::inline v0::net
