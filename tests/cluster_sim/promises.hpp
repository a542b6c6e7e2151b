// The entries that the broker's tables must have. Keys and values are as in
// docs/internals/stream-format.md.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>

#include "stream/api/common.hpp"
#include "stream/api/transactions.hpp"

namespace varve::cluster_sim {

enum class Table : std::uint8_t { metadata, groups, transactions };

struct TablePromise {
  Table table{};
  std::string key{};
  std::function<bool(std::string_view value)> holds{};  // empty: any value does
  bool is_deleted = false;                              // the key must be absent instead
  // Optional. The prefix of further keys that belong to a value, and what holds for each of them.
  std::function<std::optional<std::string>(std::string_view value)> parts{};
  std::function<bool(std::string_view key, std::string_view value)> part_holds{};

  // `prefix` precedes the keys of `table` in `values`.
  bool is_kept_in(const auto& values, const std::string& prefix) const {
    const auto found = values.find(prefix + key);
    if (found == values.end()) return is_deleted;
    if (holds && !holds(found->second)) return false;
    const auto more = parts ? parts(found->second) : std::nullopt;
    if (!more) return true;
    for (auto part = values.lower_bound(prefix + *more);
         part != values.end() && part->first.starts_with(prefix + *more); ++part)
      if (!part_holds(part->first.substr(prefix.size()), part->second)) return false;
    return true;
  }
};

// Replaces the packed offsets among a table's `values` by the single entries that they stand for.
void unpack_offsets(std::map<std::string, std::string, std::less<>>& values,
                    const std::string& prefix);

TablePromise offset_promise(const std::string& group, const stream::TopicPartition& of,
                            std::int64_t offset_min);
// The offset has that metadata. Without any, it is deleted.
TablePromise metadata_promise(const std::string& group, const stream::TopicPartition& of,
                              const std::string& metadata);
// The transactional id has that producer, or a later epoch of it.
TablePromise producer_promise(std::string id, stream::ProducerId producer);
TablePromise transaction_promise(std::string id, std::set<stream::TransactionState> states);
// The share group delivers none of these records again.
TablePromise share_promise(const std::string& group, const stream::Uuid& topic,
                           std::int32_t partition, std::vector<std::int64_t> offsets);

}  // namespace varve::cluster_sim
