#include "stream/search/scan_steps.hpp"

#include <algorithm>
#include <numeric>

#include <fmt/format.h>

namespace varve::inline v0::stream {
namespace {

constexpr Millis search_download_wait{1000};
// The matches that may wait in a merge, as a multiple of what a reply may have.
constexpr std::size_t waiting_replies_max = 16;

Status check_search(const SearchRequest& request) {
  const SearchQuery& query = request.query;
  std::string why;
  if (query.text.size() > search_text_bytes_max)
    why = fmt::format("the text must have at most {} bytes", search_text_bytes_max);
  if (!query.in_key && !query.in_value && !query.in_headers)
    why = "choose at least one of key, value and headers";
  if (query.from_ms > query.until_ms) why = "the time range ends before it begins";
  if (query.newest_first && query.oldest_first)
    why = "a search cannot begin with both the newest and the oldest records";
  if (request.matches_max < 1 || request.matches_max > search_matches_max)
    why = fmt::format("a request must ask for 1 to {} matches", search_matches_max);
  return why.empty() ? Status() : Status{Errc::invalid_request, why};
}

}  // namespace

std::int64_t end_of_damage(const Status& status) {
  return status.damaged ? static_cast<std::int64_t>(status.damaged->end.value) : 0;
}

ScanSteps::ScanSteps(Service& service, std::shared_ptr<SearchThread> thread, SearchRequest request,
                     Done<SearchReply> done)
    : service_(service),
      request_(std::move(request)),
      thread_(std::move(thread)),
      done_(std::move(done)) {}

void ScanSteps::start() {
  if (Status checked = check_search(request_); !checked.ok()) return refuse(std::move(checked));
  then (&ScanSteps::on_topic)(service_.catalog().topic(query_.topic));
}

void ScanSteps::on_topic(const TopicPtr& topic) {
  if (!topic) return refuse({Errc::unknown_topic_or_partition, "the topic does not exist"});
  partitions_ = query_.partitions;
  if (partitions_.empty()) {
    partitions_.resize(topic->partitions.size());
    std::iota(partitions_.begin(), partitions_.end(), 0);
  }
  std::ranges::sort(partitions_);
  partitions_.erase(std::unique(partitions_.begin(), partitions_.end()), partitions_.end());
  if (partitions_.front() < 0 || partitions_.back() >= std::ssize(topic->partitions)) {
    return refuse({Errc::invalid_request,
                   fmt::format("the topic has partitions 0 to {}", topic->partitions.size() - 1)});
  }
  topic_id_ = topic->id;
  begin();
}

void ScanSteps::fetch(std::int32_t partition, std::int64_t offset, std::size_t bytes_max,
                      Done<FetchResult> done) {
  const FetchPartition wanted{
      {query_.topic, partition}, offset, static_cast<std::int32_t>(bytes_max)};
  service_.fetch({{wanted}, query_.isolation, search_download_wait}, std::move(done));
}

void ScanSteps::find_time_range(std::int32_t partition, std::int64_t offset,
                                Done<TimeRangePart> done) {
  service_.send(
      FindTimeRange{
          {query_.topic, partition}, query_.from_ms, query_.until_ms, offset, query_.isolation},
      std::move(done));
}

bool ScanSteps::has_time_range() const {
  return query_.from_ms != INT64_MIN || query_.until_ms != INT64_MAX;
}

SearchCursor ScanSteps::cover(const PartitionDescription& partition) {
  const std::int32_t index = partition.id.partition;
  const std::int64_t start = partition.log_start_offset;
  const std::int64_t end = std::max(start, visible_end(partition));
  if (end < partition.high_watermark)
    reply_.gaps.push_back({index, end, partition.high_watermark, SearchGap::open_transaction});
  return {topic_id_, index, start, start, end};
}

void ScanSteps::open_merge(Done<Positions> next) {
  if (request_.cursor.empty()) {
    DescribePartitions all;
    for (const std::int32_t one : partitions_) all.partitions.push_back({query_.topic, one});
    merge_opened_ = std::move(next);
    return service_.send(std::move(all), then(&ScanSteps::on_merge_described));
  }
  auto decoded = decode_merged_cursor(request_.cursor, query_);
  if (!decoded) return refuse_cursor();
  topic_id_ = decoded->topic;
  merged_offsets_ = decoded->offsets;
  next(std::move(decoded->positions));
}

void ScanSteps::on_merge_described(const std::vector<PartitionDescription>& described) {
  Positions positions;
  for (const PartitionDescription& one : described) {
    if (!one.status.ok()) return fail(one.id.partition, one.status);
    const SearchCursor covered = cover(one);
    if (covered.begin == covered.end) continue;
    positions.push_back({covered.partition, covered.begin, covered.end,
                         query_.newest_first ? INT64_MAX : INT64_MIN});
    merged_offsets_ += covered.end - covered.begin;
  }
  if (positions.size() > search_merged_partitions_max) {
    return refuse({Errc::invalid_request,
                   fmt::format("a search in the order of time covers at most {} partitions with "
                               "records; choose partitions, or search by partition",
                               search_merged_partitions_max)});
  }
  merge_opened_(std::move(positions));
}

void ScanSteps::pause_merge(Positions positions) {
  std::erase_if(positions, [](const auto& one) { return one.next == one.begin; });
  double left = 0;
  for (const auto& one : positions) left += static_cast<double>(one.next - one.begin);
  reply_.progress = 1 - left / std::max({static_cast<double>(merged_offsets_), left, 1.0});
  reply_.cursor = encode_merged_cursor({topic_id_, merged_offsets_, std::move(positions)}, query_);
  respond();
}

bool ScanSteps::is_merge_spent(std::size_t waiting_bytes) const {
  return advanced_ &&
         (scanner_.is_spent() || waiting_bytes / waiting_replies_max > request_.match_bytes_max);
}

// What was found comes first. The next request meets the error again.
void ScanSteps::fail(std::int32_t partition, const Status& why) {
  if (advanced_) return pause();
  refuse({why.code,
          fmt::format("partition {}: {}", partition,
                      why.message.empty() ? make_error_code(why.code).message() : why.message)});
}

// A new leader may still be catching up, or a recovery has truncated the partition.
void ScanSteps::fail_as_shortened(std::int32_t partition) {
  fail(partition, {Errc::leader_not_available,
                   "it ends earlier than it did before; retry, or begin the search again"});
}

void ScanSteps::finish() {
  reply_.progress = 1;
  respond();
}

void ScanSteps::refuse(Status why) {
  reply_ = {std::move(why)};
  respond();
}

void ScanSteps::refuse_cursor() {
  refuse(
      {Errc::invalid_request, "the cursor is not from this search; send it with the same query"});
}

// Fetches name the topic, so its identity is checked after them.
void ScanSteps::respond() {
  const TopicPtr topic = service_.catalog().topic(query_.topic);
  if (topic_id_ != Uuid() && (!topic || topic->id != topic_id_)) {
    reply_ = {{Errc::unknown_topic_or_partition,
               "the topic was deleted or re-created during the search; begin it again"}};
  }
  std::exchange(done_, nullptr)(std::move(reply_));
}

}  // namespace varve::inline v0::stream
