#include "stream/backup/backup_relay.hpp"

#include <algorithm>
#include <utility>

#include "stream/backup/backup_messages.hpp"
#include "stream/base/context.hpp"

namespace varve::inline v0::stream {
namespace {

// This limits the size of the response.
bool fits_one_request(const std::vector<BackupStep>& steps) {
  const auto is_small = [](const BackupStep& step) {
    return step.action == BackupAction::hold || step.action == BackupAction::renew ||
           step.action == BackupAction::release;
  };
  return steps.size() == 1 ||
         (steps.size() <= backup_steps_max && std::ranges::all_of(steps, is_small));
}

}  // namespace

std::optional<std::uint64_t> backup_id_of(std::string_view request) {
  if (request.size() > backup_chunk_bytes) return std::nullopt;
  const auto decoded = decode_backup<BackupRequest>(request);
  if (!decoded || decoded->steps.empty()) return std::nullopt;
  return decoded->steps.front().backup;
}

void relay_backup(Service& service, std::string_view request, Done<Result<std::string>> done) {
  const auto decoded =
      request.size() <= backup_chunk_bytes ? decode_backup<BackupRequest>(request) : std::nullopt;
  if (!decoded || !fits_one_request(decoded->steps))
    return done(malformed_backup_message().error());
  if (service.is_closed()) return done(closed_status().error());
  const Gather<BackupReply> all(
      decoded->steps.size(),
      [directory = service.location(), done = std::move(done)](std::vector<BackupReply> replies) {
        done(encode_backup(BackupResponse{directory, std::move(replies)}));
      });
  std::size_t slot = 0;
  for (const BackupStep& step : decoded->steps) {
    if (step.partition.id.topic.empty())
      service.send(CoordinatorBackup{encode_backup(step)}, all.slot(slot++));
    else
      service.send(PartitionBackup{step.partition.id, encode_backup(step)}, all.slot(slot++));
  }
}

}  // namespace varve::inline v0::stream
