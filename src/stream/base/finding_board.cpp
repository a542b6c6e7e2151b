#include "stream/base/finding_board.hpp"

#include "varve/detail/base/never_destroyed.hpp"

namespace varve::inline v0::stream {

struct FindingBoard::Entry {
  std::mutex mutex;
  std::function<void(Findings&)> report;
};

Findings FindingBoard::collect() const {
  std::vector<std::weak_ptr<Entry>> entries;
  {
    const std::lock_guard lock(mutex_);
    entries = entries_;
  }
  // Without the board's lock: an owner may construct a source under a lock that a report takes.
  Findings all;
  for (const std::weak_ptr<Entry>& one : entries) {
    const std::shared_ptr<Entry> entry = one.lock();
    if (!entry) continue;
    const std::lock_guard lock(entry->mutex);
    if (entry->report) entry->report(all);
  }
  return all;
}

FindingBoard& process_findings() {
  static detail::NeverDestroyed<FindingBoard> board;
  return *board;
}

FindingSource::FindingSource(FindingBoard& board, std::function<void(Findings&)> report)
    : entry_(std::make_shared<FindingBoard::Entry>()) {
  entry_->report = std::move(report);
  const std::lock_guard lock(board.mutex_);
  if (board.entries_.size() == board.entries_.capacity())
    std::erase_if(board.entries_, [](const auto& one) { return one.expired(); });
  board.entries_.push_back(entry_);
}

FindingSource::~FindingSource() {
  const std::lock_guard lock(entry_->mutex);
  entry_->report = nullptr;
}

}  // namespace varve::inline v0::stream
