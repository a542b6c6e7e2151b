// What the parts of tiering share.
#pragma once

#include <atomic>
#include <charconv>
#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "stream/format/wire.hpp"
#include "stream/tiering/store_refusals.hpp"
#include "stream/tiering/tier_records.hpp"
#include "varve/tier/archive.hpp"

namespace varve::inline v0::stream {

struct TierContext {
  Context& broker;
  const std::shared_ptr<tier::ObjectStore> store;
  std::stop_source stop{};
  std::unique_ptr<TierRecords> metadata{};
  // Each kind of work has its own threads, so that requests which hang hold up no other kind.
  Executor executor{};  // uploads are its flushes; the round and retention have a thread each
  Executor lookups{};   // for readers
  Executor upkeep{};    // deletions are its flushes; descriptions and settings have a thread each
  std::atomic<bool> owns_store{false};  // as last checked; otherwise the broker only reads it
  std::atomic<std::uint64_t> waiting_lookups{0};  // posted, and not yet running
  std::atomic<std::uint64_t> uploads{0};
  std::atomic<std::uint64_t> uploaded_bytes{0};
  std::atomic<std::uint64_t> errors{0};
  StoreRefusals refusals{broker.findings};
  const Clock::time_point started = Clock::now();

  // Empty unless the broker has been restored.
  std::string restore_token() const { return metadata->get(restore_token_key()).value_or(""); }
};

// Whether the store as a whole is unavailable, so that the next request would fare no better.
inline bool is_outage(const Error& error) {
  return error.code() == std::errc::resource_unavailable_try_again;
}

// The folder in the store of the partition with that local folder.
inline std::string archive_prefix(const std::string& folder) {
  return "partitions/" + folder + "/";
}

// The key in the metadata table of a partition's start offset.
inline std::string archive_start_key(const std::string& folder) { return "tier/start/" + folder; }
inline KeyValue archive_start_entry(const std::string& folder, std::int64_t start) {
  return {archive_start_key(folder), WireWriter::versioned().i64(start).take()};
}

// The numbers of a name such as "00000000000000ff.0000000000000001". Empty unless all have 16 digits.
inline std::vector<std::uint64_t> parse_hex_fields(std::string_view name, char separator) {
  constexpr std::size_t digits = 16;
  std::vector<std::uint64_t> numbers;
  for (; name.size() >= digits; name.remove_prefix(digits + 1)) {
    const char* const end = name.data() + digits;
    if (std::from_chars(name.data(), end, numbers.emplace_back(), 16).ptr != end) break;
    if (name.size() == digits) return numbers;
    if (*end != separator) break;
  }
  return {};
}

// A piece of background work that runs again and again, never twice at once. It logs when it begins
// to fail and when it recovers.
class TierTask {
 public:
  // `name` is a partition's folder, "broker", "topics", "deletion", "retention" or "settings".
  TierTask(TierContext& context, std::string name) : context_(context), name_(std::move(name)) {}

  // Whether it is neither running nor pausing after a failure. If so, call finish() later.
  bool claim() {
    if (running_.exchange(true)) return false;
    if (Clock::now() >= retry_at_) return true;
    running_ = false;
    return false;
  }

  template <class Work>
  void finish(Work work) {
    Result<void> result = Error(std::make_error_code(std::errc::not_enough_memory));
    (void)detail::guarded([&] { result = work(); });
    context_.refusals.note(refusal_, result);
    if (result) {
      if (failing_.exchange(false))
        context_.broker.log(LogLevel::info, "tier_recovered", {{"task", name_}});
    } else if (result.error() != varve::Errc::closed &&
               result.error().code() != std::errc::operation_canceled) {
      ++context_.errors;
      retry_at_ = Clock::now() + 5 * context_.broker.options.tier.interval;
      const std::error_code cause = result.error().code();
      const bool other_cause = std::exchange(cause_, cause) != cause;
      if (!failing_.exchange(true) || other_cause) {
        context_.broker.log(LogLevel::error, "tier_failed",
                            {{"task", name_}, {"error", result.error().message()}});
      }
    }
    running_ = false;
  }

  bool is_running() const { return running_; }
  bool is_failing() const { return failing_; }

 private:
  TierContext& context_;
  const std::string name_;
  std::atomic<bool> running_{false};
  std::atomic<bool> failing_{false};
  Clock::time_point retry_at_{};
  std::error_code cause_;
  StoreRefusals::Entry refusal_;
};

}  // namespace varve::inline v0::stream
