#include "stream/search/searcher.hpp"

#include <utility>

#include <fmt/format.h>

#include "stream/search/search_thread.hpp"
#include "stream/search/topic_scan.hpp"

namespace varve::inline v0::stream {

Searcher::Searcher(Service& service, std::size_t requests_max, std::string setting)
    : service_(service),
      requests_max_(requests_max),
      setting_(std::move(setting)),
      thread_(std::make_shared<SearchThread>()) {}

Searcher::~Searcher() { thread_->stop(); }

void Searcher::search(const std::string& client, SearchRequest request, Done<SearchReply> done) {
  if (requests_max_ == 0)
    return done({{Errc::invalid_request, "searching is turned off; raise " + setting_}});
  std::size_t own = 0;
  std::erase_if(running_, [&](const auto& weak) {
    const auto owner = weak.lock();
    if (owner && *owner == client) ++own;
    return !owner;
  });
  if (running_.size() >= requests_max_ || 2 * own >= requests_max_) {
    return done({{Errc::policy_violation,
                  fmt::format("too many searches are in progress; retry later, or raise {} ({}, "
                              "and half of that for one client)",
                              setting_, requests_max_)}});
  }
  if (const Result<void> started = thread_->start(); !started)
    return done({to_status(started.error())});
  auto slot = std::make_shared<const std::string>(client);
  running_.push_back(slot);
  const auto start = request.query.newest_first ? start_backward_scan : start_forward_scan;
  start(service_, thread_, std::move(request),
        [slot = std::move(slot), done = std::move(done)](SearchReply reply) mutable {
          slot.reset();  // before the client can send its next request
          done(std::move(reply));
        });
}

}  // namespace varve::inline v0::stream
