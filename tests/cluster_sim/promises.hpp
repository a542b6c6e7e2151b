// The entries that the broker's tables must have. Keys and values are as in
// docs/internals/stream-format.md.
#pragma once

#include <functional>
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
};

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
