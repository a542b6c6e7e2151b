// AppendPacer: keeps the syncs of many busy partitions small enough for the journal.
#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <unordered_map>
#include <utility>

#include "stream/api/partitions.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::stream {

// A log with more unsynced bytes than the journal takes syncs its own file. That suits a few logs,
// but for many, two shared syncs cost far less. So while many partitions are over that limit, their
// further small batches wait until earlier ones of the same partition are acknowledged.
//
// Create it with std::make_shared. Any thread.
class VARVE_EXPORT AppendPacer : public std::enable_shared_from_this<AppendPacer> {
 public:
  static constexpr std::size_t unpaced_partitions_max = 16;

  // `sync_bytes_max`: see JournalOptions::flush_bytes_max.
  explicit AppendPacer(std::size_t sync_bytes_max) noexcept : limit_(sync_bytes_max / 8 * 7) {}

  // Calls partition->produce(), now or later, in the order of the calls for that partition.
  template <class Partition>
  void produce(const std::shared_ptr<Partition>& partition, ProduceRequest request,
               Done<ProduceResult> done) {
    constexpr std::size_t frame_bytes = 64;
    const std::size_t size = request.ack == Ack::os ? 0 : request.batch.size() + frame_bytes;
    auto permit = std::make_shared<Permit>(shared_from_this(), partition.get(), size);
    if (try_start(*permit))
      return partition->produce(std::move(request), until(std::move(permit), std::move(done)));
    auto start = [partition, request = std::move(request),
                  done = std::move(done)](const std::shared_ptr<Permit>& given) mutable {
      if (!detail::guarded([&] { partition->produce(std::move(request), until(given, done)); }))
        done({{Errc::storage_error, "out of memory"}});
    };
    hold({std::move(permit), std::move(start)});
  }

 private:
  // Counts a batch from its start until it is destroyed.
  struct Permit {
    Permit(std::shared_ptr<AppendPacer> owner, const void* of, std::size_t size) noexcept
        : pacer(std::move(owner)), partition(of), bytes(size) {}
    Permit(const Permit&) = delete;
    Permit& operator=(const Permit&) = delete;
    ~Permit() {
      if (is_started) pacer->finish(*this);
    }

    const std::shared_ptr<AppendPacer> pacer;
    const void* const partition;
    const std::size_t bytes;
    bool is_started = false;
  };
  struct Held {
    std::shared_ptr<Permit> permit;
    std::function<void(const std::shared_ptr<Permit>&)> start;
  };
  // Of a partition that has unacknowledged batches.
  struct Lane {
    std::size_t started = 0;
    std::size_t started_bytes = 0;
    std::size_t bytes = 0;  // with those of `held`
    std::list<Held> held{};
    bool is_releasing = false;
  };
  using Lock = std::unique_lock<std::mutex>;

  static Done<ProduceResult> until(std::shared_ptr<Permit> permit, Done<ProduceResult> done) {
    return [permit = std::move(permit), done = std::move(done)](ProduceResult result) mutable {
      done(std::move(result));
      permit.reset();
    };
  }

  bool must_wait(const Lane& lane, const Permit& permit) const noexcept;
  void set_bytes(Lane& lane, std::size_t bytes) noexcept;
  static void count_start(Lane& lane, Permit& permit) noexcept;
  bool try_start(Permit& permit);
  void hold(Held held);
  void finish(const Permit& permit) noexcept;
  void release(const void* partition, Lane& lane, Lock& lock) noexcept;

  const std::size_t limit_;
  std::mutex mutex_;
  std::unordered_map<const void*, Lane> lanes_;
  std::size_t lanes_over_limit_ = 0;
};

}  // namespace varve::inline v0::stream
