// QuotaTable: the client quotas of a broker, and their stored form (docs/internals/stream-format.md).
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/topics.hpp"

namespace varve::inline v0::kafka {

enum class QuotaKind : std::uint8_t { produce, fetch, request_time };

// Kafka's names, in the order of QuotaKind.
inline constexpr std::array<std::string_view, 3> quota_keys{
    "producer_byte_rate", "consumer_byte_rate", "request_percentage"};

std::optional<QuotaKind> parse_quota_key(std::string_view key) noexcept;

// The users, or the client ids, that a quota applies to.
struct QuotaName {
  enum class Form : std::int8_t {
    absent = 0,    // all of them together
    fallback = 1,  // Kafka's default: each of them separately
    exact = 2,
  };
  Form form = Form::absent;
  std::string name{};

  friend auto operator<=>(const QuotaName&, const QuotaName&) = default;
};

struct QuotaEntity {
  QuotaName user{};
  QuotaName client{};

  friend auto operator<=>(const QuotaEntity&, const QuotaEntity&) = default;
};

// Immutable.
class VARVE_EXPORT QuotaTable {
 public:
  static constexpr std::string_view space = "quotas";
  using Entries = std::map<QuotaEntity, std::map<QuotaKind, double>>;

  // Each value has its own key, so changes through different nodes do not overwrite each other.
  static stream::KeyValue encode(const QuotaEntity& entity, QuotaKind kind,
                                 std::optional<double> value);

  // Skips what it does not understand.
  explicit QuotaTable(const std::vector<stream::KeyValue>& stored);

  const Entries& entries() const noexcept { return entries_; }
  // The most specific entry with a value of that kind, or null.
  const Entries::value_type* find(QuotaKind kind, const std::string& user,
                                  const std::string& client) const;

 private:
  Entries entries_;
};

}  // namespace varve::inline v0::kafka
