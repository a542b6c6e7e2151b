#include "storage/writer_queue.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "storage/directory_locks.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::detail {
namespace {

// The locks form a table, with a row for each quarter of a second and a column for each ticket. A
// waiter locks its column in the current row and in the next, and looks only at the current row. So
// the ticket of a paused process stops counting within half a second.
class DirectoryTurn final : public WriterTurn {
 public:
  DirectoryTurn(Descriptor directory, const std::string& path) noexcept
      : locks_(std::move(directory)), path_(path) {
    const off_t row = current_row();
    // The system finds any ticket of a range, mostly the oldest, so long steps reach the last sooner.
    for (off_t step = 0; ticket_ < columns;) {
      const auto taken = find_ticket(row, ticket_ + step, columns);
      if (!taken && step == 0) break;
      if (taken) ticket_ = *taken + 1;
      step = taken ? 2 * step + 1 : step / 4;
    }
    // Only a foreign lock reaches the last column.
    if (ticket_ >= columns) ticket_ = 0;
  }

  // A forked child would keep the locks after the close.
  ~DirectoryTurn() override { locks_.release(table_begin, rows * columns); }

  Result<bool> has_come() override {
    // Otherwise a standby would follow a log that the operator has set aside for a restored one.
    const bool is_here = is_at_path();
    if (!row_) was_here_ = is_here;
    if (was_here_ && !is_here)
      return advised(
          system_error(ESTALE, path_ + " was moved or replaced during the wait for its lock"),
          "; open it again");
    const off_t row = current_row();
    if (row != row_) show_in(row);
    first_ = ticket_;
    while (const auto earlier = find_ticket(row, 0, first_)) {
      // A foreign lock has no ticket.
      if (*earlier >= first_) return false;
      first_ = *earlier;
    }
    return first_ == ticket_;
  }

  std::uint64_t writers_ahead() const noexcept override {
    return static_cast<std::uint64_t>(ticket_ - first_);
  }

 private:
  using RowTime = std::chrono::duration<std::int64_t, std::ratio<1, 4>>;
  // Between the writer's mark and the locks of named readers.
  static constexpr off_t table_begin = off_t{1} << 60U;
  static constexpr off_t rows = off_t{1} << 20U;
  static constexpr off_t columns = off_t{1} << 40U;

  static off_t current_row() noexcept {
    return std::chrono::floor<RowTime>(std::chrono::steady_clock::now().time_since_epoch()).count();
  }
  static off_t byte_at(off_t row, off_t column) noexcept {
    return table_begin + row % rows * columns + column;
  }

  bool is_at_path() const noexcept {
    struct stat open {};
    struct stat named {};
    return ::fstat(locks_.fd(), &open) == 0 && ::stat(path_.c_str(), &named) == 0 &&
           same_file(open, named);
  }

  // Returns any ticket in [begin, end) that another waiter has.
  std::optional<off_t> find_ticket(off_t row, off_t begin, off_t end) const noexcept {
    if (begin >= end) return std::nullopt;
    const auto found = locks_.held_by_another(byte_at(row, begin), end - begin);
    if (!found) return std::nullopt;
    return *found < byte_at(row, begin) ? end : *found - byte_at(row, 0);
  }

  // Without the locks, later writers only do not see this one.
  void show_in(off_t row) noexcept {
    for (const off_t shown : {row, row + 1}) (void)locks_.share(byte_at(shown, ticket_), 1);
    if (row_)
      for (const off_t old : {*row_, *row_ + 1})
        if (old < row) locks_.release(byte_at(old, ticket_), 1);
    row_ = row;
  }

  DirectoryLocks locks_;
  const std::string& path_;
  bool was_here_ = false;
  off_t ticket_ = 0;  // two that join at once may get the same; the writer's lock then decides
  off_t first_ = 0;   // the lowest ticket at the last look
  std::optional<off_t> row_;
};

}  // namespace

Result<std::unique_ptr<WriterTurn>> join_writer_queue(const Directory& directory) {
  Descriptor own = open_at(directory, ".", O_RDONLY | O_DIRECTORY);
  if (!own) return failure(directory.path, "open");
  return std::unique_ptr<WriterTurn>(
      std::make_unique<DirectoryTurn>(std::move(own), directory.path));
}

}  // namespace varve::inline v0::detail
