// Requests that carry the steps of a backup. backup/backup_messages.hpp has their contents.
#pragma once

#include <string>

#include "stream/api/request.hpp"

namespace varve::inline v0::stream {

struct BackupReply {
  Status status{};
  std::string answer{};  // an encoded BackupAnswer, on success

  void fields(auto& io) { io(status, answer); }
};

struct PartitionBackup {
  using Reply = BackupReply;
  static constexpr RequestTraits traits{
      .kind = 83, .owner = Owner::leader, .patience = Patience::report, .may_repeat = true};
  TopicPartition of{};
  std::string step{};

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(of, step); }
};

struct CoordinatorBackup {
  using Reply = BackupReply;
  static constexpr RequestTraits traits{
      .kind = 84, .patience = Patience::report, .needs_barrier = true, .may_repeat = true};
  std::string step{};

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(step); }
};

}  // namespace varve::inline v0::stream
