// ImageCopy: replaces the whole log by an image of another replica's. The engine is stopped.
//
// The old log stays until the image is complete, and the image ends after every entry that this
// replica may have helped to commit. So a copy that fails or is interrupted loses nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "raft/consensus/replica_context.hpp"

namespace varve::inline v0::raft {

// Takes everything up to `position` as committed.
void move_commit_position(PersistentState& state, const Forgotten& position);

// For a restart: moves `state` to the end of an image that was installed just before a crash.
// Returns whether it did. Blocks.
Result<bool> adopt_installed_image(const ReplicaLog& log, PersistentState& state);

class ImageCopy {
 public:
  // `on_finished` is called once for each start(). If the image was installed, the state and the
  // tail are at its end.
  ImageCopy(const ReplicaContext& context, std::function<void(bool installed)> on_finished)
      : context_(context), on_finished_(std::move(on_finished)) {}

  // Accepts an image that reaches at least entry `least_index`.
  void start(const Member& source, std::uint64_t least_index);
  bool active() const noexcept { return request_.has_value(); }

  // Why the last image did not fit on the disk, until one is installed. Each attempt fills the disk
  // for the node's other logs too, so the pause before the next one doubles.
  const std::optional<Error>& space_error() const noexcept { return space_error_; }
  bool pauses() const { return context_.host.now_ms() < resume_at_ms_; }

  void tick();
  void on_throttled() { waiting_since_ms_ = asked_ms_ = context_.host.now_ms(); }
  void receive(const Member& from, const ImagePart& message);

 private:
  void ask();
  void install(const Forgotten& end, std::uint64_t term);
  void note_installed(const Forgotten& end);
  void give_up(const Result<void>& stored = {});

  const ReplicaContext& context_;
  const std::function<void(bool installed)> on_finished_;
  Member source_{};
  std::optional<FetchImage> request_{};
  bool busy_ = false;  // a job is running
  std::uint64_t waiting_since_ms_ = 0;
  std::uint64_t asked_ms_ = 0;
  std::optional<Error> space_error_{};
  std::uint64_t pause_ms_ = 0;
  std::uint64_t resume_at_ms_ = 0;
};

}  // namespace varve::inline v0::raft
