// Lets partitions keep their notes in Raft logs.
#pragma once

#include "raft/node/node_control.hpp"
#include "stream/partition/partition_ports.hpp"

namespace varve::inline v0::cluster {

// PartitionPorts::replicate must return the replicators of a raft::Node.
inline void connect_notes(stream::PartitionPorts& ports) {
  using stream::Done;
  ports.append_note = [](Replicator& log, const stream::LogNote& note,
                         const Done<Result<void>>& done) {
    raft::NodeControl::append_note(
        log, {{static_cast<std::uint32_t>(note.epoch)}, note.content},
        [done](const auto& appended) { done(appended ? Result<void>() : appended.error()); });
  };
  ports.find_note = [](Replicator& log, const Done<Result<stream::LogNote>>& done) {
    raft::NodeControl::find_note(log, [done](const Result<raft::Note>& note) {
      if (!note) return done(note.error());
      done(stream::LogNote{static_cast<std::int32_t>(note->epoch.value), note->content});
    });
  };
}

}  // namespace varve::inline v0::cluster
