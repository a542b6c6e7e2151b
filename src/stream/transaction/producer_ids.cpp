#include "stream/transaction/producer_ids.hpp"

#include <utility>

#include "stream/format/wire.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::int64_t producer_id_block = 1000;
constexpr std::int64_t skipped_ids_min = std::int64_t{1} << 32;
constexpr std::uint64_t skipped_ids_range = std::uint64_t{1} << 46;
constexpr std::int64_t producer_ids_wrap_at = std::int64_t{1} << 62;

}  // namespace

Result<void> ProducerIds::load(std::uint64_t random) {
  std::int64_t used = 0;
  if (const auto stored = metadata_.get(key)) {
    WireReader in = WireReader::versioned(*stored);
    used = in.i64();
    if (!in.done()) return metadata_.undecodable();
  }
  if (used >= producer_ids_wrap_at) used = 0;
  next_ = end_ = used + skipped_ids_min + static_cast<std::int64_t>(random % skipped_ids_range);
  return {};
}

Result<void> ProducerIds::start_at(Table& metadata, std::int64_t first) {
  const auto stored = metadata.get(key);
  if (stored && WireReader::versioned(*stored).i64() >= first) return {};
  return metadata.write_now({{key, WireWriter::versioned().i64(first).take()}}).result();
}

std::optional<std::int64_t> ProducerIds::take() {
  const std::lock_guard lock(mutex_);
  if (next_ == end_) return std::nullopt;
  return next_++;
}

void ProducerIds::reserve(Done<Status> done) {
  std::unique_lock lock(mutex_);
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  const std::int64_t end = end_ + producer_id_block;
  lock.unlock();
  metadata_.write({{key, WireWriter::versioned().i64(end).take()}},
                  [this, end](const Status& status) {
                    Deferred after;
                    const std::lock_guard applying(mutex_);
                    if (status.ok()) end_ = end;
                    for (Done<Status>& waiter : waiting_) after.reply(waiter, status);
                    waiting_.clear();
                  });
}

}  // namespace varve::inline v0::stream
