#include "cluster_sim/contents.hpp"

#include <charconv>

namespace varve::cluster_sim {
namespace {

constexpr std::string_view value_mark = "<record ";

std::optional<RecordId> leading_number(std::string_view digits) {
  RecordId id = 0;
  if (std::from_chars(digits.data(), digits.data() + digits.size(), id).ec != std::errc())
    return std::nullopt;
  return id;
}

bool is_same(const std::optional<Bytes>& one, const std::optional<Bytes>& other) {
  return one && other ? text(*one) == text(*other) : !one && !other;
}

}  // namespace

std::vector<Shape> draw_shapes(const Features& features, const Topic& topic, int records_max,
                               bool has_keys) {
  Random& random = scheduler().random();
  // The ledger estimates retention by size from offsets, and dead letters are known by their values.
  const bool may_be_large = topic.retention_bytes < 0 && !features.queues;
  const int batch_bytes = may_be_large && random.one_in(40)
                              ? std::min(topic.segment_bytes / 4, 140'000)
                              : pick_number(random, 500, 1500);
  const std::int64_t now_ms = (scheduler().now() + simos::epoch_of_wall_clock) / 1ms;
  std::vector<Shape> shapes(static_cast<std::size_t>(pick_number(random, 1, records_max)));
  for (Shape& shape : shapes) {
    // Rare keys stay the latest of their kind, so that a loss shows in a compacted topic too.
    if (has_keys || topic.is_compacted || !random.one_in(4))
      shape.key = pick_number(random, 1, random.one_in(4) ? 1000 : 10);
    shape.value_bytes = batch_bytes / static_cast<int>(shapes.size());
    if (!features.queues && random.one_in(10)) shape.value_bytes = random.one_in(3) ? 0 : -1;
    shape.headers = pick_number(random, shape.value_bytes > 0 ? 0 : 1, 3);
    shape.timestamp = now_ms + (random.one_in(4) ? pick_number(random, -60'000, 5'000) : 0);
  }
  return shapes;
}

Contents::Contents(RecordId id, int partition, const Shape& shape)
    : number_(std::to_string(id)),
      key_(std::to_string(partition) + "/" + std::to_string(shape.key)),
      value_(std::string(value_mark) + number_ + ">"),
      headers_{{"id", bytes(number_)}, {"twice", std::nullopt}, {"twice", Bytes()}} {
  value_.resize(static_cast<std::size_t>(std::max(shape.value_bytes, 0)),
                static_cast<char>('a' + id % 26));
  headers_.resize(static_cast<std::size_t>(shape.headers));
  if (shape.key >= 0) record_.key = bytes(key_);
  if (shape.value_bytes >= 0) record_.value = bytes(value_);
  record_.headers = headers_;
  record_.timestamp = Timestamp(shape.timestamp * 1ms);
}

bool Contents::has_value_of(const RecordView& read) const {
  return is_same(read.value, record_.value);
}

bool Contents::matches(const RecordView& read) const {
  const auto is_same_header = [](const Header& one, const Header& other) {
    return one.name == other.name && is_same(one.value, other.value);
  };
  return has_value_of(read) && is_same(read.key, record_.key) &&
         read.headers.size() == headers_.size() &&
         std::equal(headers_.begin(), headers_.end(), read.headers.begin(), is_same_header);
}

std::optional<RecordId> id_of(const RecordView& record) {
  const std::string_view value = text(record.value.value_or(Bytes()));
  if (value.starts_with(value_mark)) return leading_number(value.substr(value_mark.size()));
  return leading_number(text(record.headers.find("id").value_or(Header()).value.value_or(Bytes())));
}

std::set<RecordId> records_in(std::string_view bytes) {
  std::set<RecordId> found;
  for (std::size_t at = 0; (at = bytes.find(value_mark, at)) != std::string_view::npos;) {
    at += value_mark.size();
    if (const auto id = leading_number(bytes.substr(at))) found.insert(*id);
  }
  return found;
}

}  // namespace varve::cluster_sim
