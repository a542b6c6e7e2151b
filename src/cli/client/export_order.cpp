#include "export_order.hpp"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <functional>
#include <map>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "profile_file.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

constexpr std::size_t export_buffer_bytes = 16 << 20;

std::string export_folder() {
  const std::string chosen = environment_value("TMPDIR");
  return chosen.empty() ? "/tmp" : chosen;
}

Error export_file_error() {
  const std::string cause = std::generic_category().message(errno);
  return broker_error(
      fmt::format("cannot keep the records in {} to put each key's in order: {}; set TMPDIR to a "
                  "directory with room for the output, or read each --partition",
                  export_folder(), cause));
}

}  // namespace

ExportOrder::~ExportOrder() {
  if (file_ >= 0) ::close(file_);
}

Result<void> ExportOrder::add(const TopicPartition& id, const Record& record,
                              std::string_view line) {
  if (buffer_.size() >= export_buffer_bytes) VARVE_CLI_TRY(spill());
  const std::hash<std::string_view> hash;
  lines_.push_back({.time = record.timestamp.value_or(Timestamp()).time_since_epoch().count(),
                    .key = record.key ? (31 * hash(id.topic) + hash(text(*record.key))) | 1 : 0,
                    .position = file_bytes_ + buffer_.size(),
                    .size = line.size(),
                    .partition = &*partitions_.insert(id).first});
  buffer_ += line;
  return {};
}

Result<void> ExportOrder::spill() {
  if (file_ < 0) {
    std::string path = export_folder() + "/varve-export-XXXXXX";
    file_ = ::mkstemp(path.data());
    if (file_ < 0 || ::unlink(path.c_str()) != 0) return export_file_error();
  }
  for (std::string_view rest = buffer_; !rest.empty();) {
    const ssize_t written = ::write(file_, rest.data(), rest.size());
    if (written < 0) return export_file_error();
    rest.remove_prefix(static_cast<std::size_t>(written));
  }
  file_bytes_ += buffer_.size();
  buffer_.clear();
  return {};
}

// Merges the partitions by timestamp, and keeps the order within each.
void ExportOrder::merge(std::vector<Line>& lines) {
  const auto is_earlier_in_topic = [](const Line& a, const Line& b) {
    return a.partition == b.partition ? a.position < b.position : *a.partition < *b.partition;
  };
  std::map<const TopicPartition*, std::int64_t> newest;
  for (Line& line : lines) {
    std::int64_t& time = newest.try_emplace(line.partition, line.time).first->second;
    line.newest = time = std::max(time, line.time);
  }
  std::sort(lines.begin(), lines.end(), [&](const Line& a, const Line& b) {
    return a.newest != b.newest ? a.newest < b.newest : is_earlier_in_topic(a, b);
  });
}

// Another key's timestamp from the future holds back a key's records in its old partition.
void ExportOrder::merge_each_key() {
  std::vector<std::pair<std::size_t, std::size_t>> places;  // keys and indexes
  for (std::size_t i = 0; i < lines_.size(); ++i)
    if (lines_[i].key != 0) places.emplace_back(lines_[i].key, i);
  std::sort(places.begin(), places.end());
  std::vector<Line> own;
  for (std::size_t first = 0; first < places.size(); first += own.size()) {
    own.clear();
    for (std::size_t i = first; i < places.size() && places[i].first == places[first].first; ++i)
      own.push_back(lines_[places[i].second]);
    const auto has_moved = [&](const Line& one) { return one.partition != own[0].partition; };
    if (std::ranges::none_of(own, has_moved)) continue;
    merge(own);
    for (std::size_t i = 0; i < own.size(); ++i) lines_[places[first + i].second] = own[i];
  }
}

Result<void> ExportOrder::print(Output& output) {
  merge(lines_);
  merge_each_key();
  std::string stored;
  for (const Line& line : lines_) {
    if (line.position >= file_bytes_) {
      stored.assign(buffer_, line.position - file_bytes_, line.size);
    } else {
      stored.resize(line.size);
      if (::pread(file_, stored.data(), line.size, static_cast<off_t>(line.position)) !=
          std::ssize(stored))
        return export_file_error();
    }
    if (!output.line(stored)) break;
  }
  return {};
}

}  // namespace varve::cli
