// The contents of records. They follow from a record's number and its shape.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cluster_sim/plan.hpp"
#include "varve/record.hpp"

namespace varve::cluster_sim {

using RecordId = std::size_t;

struct Shape {
  int key = -1;         // -1: it has none
  int value_bytes = 0;  // -1: a tombstone
  int headers = 0;      // the first has the record's number
  std::int64_t timestamp = 0;
};

// For one batch of up to `records_max` records. `has_keys`: all need one.
std::vector<Shape> draw_shapes(const Features& features, const Topic& topic, int records_max,
                               bool has_keys);

class Contents {
 public:
  // The key begins with the digit `partition`.
  Contents(RecordId id, int partition, const Shape& shape);
  Contents(const Contents&) = delete;
  Contents& operator=(const Contents&) = delete;

  const Record& record() const { return record_; }
  bool has_value_of(const RecordView& read) const;
  // All but the timestamp.
  bool matches(const RecordView& read) const;

 private:
  std::string number_;
  std::string key_;
  std::string value_;
  std::vector<Header> headers_;
  Record record_;
};

std::optional<RecordId> id_of(const RecordView& record);
// The records whose values begin somewhere in `bytes`.
std::set<RecordId> records_in(std::string_view bytes);

}  // namespace varve::cluster_sim
