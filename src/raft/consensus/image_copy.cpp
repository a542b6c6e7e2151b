#include "raft/consensus/image_copy.hpp"

#include <algorithm>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::raft {

void move_commit_position(PersistentState& state, const Forgotten& position) {
  state.readers.adopt(position.readers);
  state.index = position.index;
  state.offset = position.offset;
  state.time_ms = position.time_ms;
  state.index_term = position.epoch;
  // Otherwise the replica would accept a leader that is older than its own entries.
  if (position.epoch > state.term) state.enter(position.epoch);
  state.configuration_index = std::min(position.configuration_index, position.index);
  state.members = position.members;
}

Result<bool> adopt_installed_image(const ReplicaLog& log, PersistentState& state) {
  const auto start = log.start();
  if (!start) return start.error();
  const auto staged = log.staged();
  if (!staged) return staged.error();
  const auto message = decode_message(*staged, UnknownFields::refuse);
  const Compacted* const image = message ? message->get_if<Compacted>() : nullptr;
  const bool entries_are_gone = start->index > state.index;
  if (image != nullptr && image->start.index > state.index &&
      log.end() == ReplicaPoint{image->start.index, {image->start.offset}}) {
    // If the old log ends in the same entry, it is as good as the image.
    const auto last = log.read({image->start.index - 1, {}}, 1);
    if (entries_are_gone || (last && last->entries.front().epoch.value == image->start.epoch)) {
      move_commit_position(state, image->start);
      return true;
    }
  }
  if (!entries_are_gone) return false;
  return detail::advised({Errc::corrupt, "the log starts after the position in REPLICA"},
                         "; delete the directory and join the group again");
}

void ImageCopy::start(const Member& source, std::uint64_t least_index) {
  source_ = source;
  request_ = FetchImage{0, 0, least_index};
  waiting_since_ms_ = context_.host.now_ms();
  ask();
}

void ImageCopy::ask() {
  asked_ms_ = context_.host.now_ms();
  context_.outbox.send(source_, *request_);
}

// A replica does not vote while it copies, so it gives up soon if the source is gone.
void ImageCopy::tick() {
  if (!request_ || busy_) return;
  const std::uint64_t patience_ms = context_.patience_ms(source_);
  const std::uint64_t now_ms = context_.host.now_ms();
  if (now_ms - waiting_since_ms_ > 4 * patience_ms)
    give_up();
  else if (now_ms - asked_ms_ > patience_ms / 2)
    ask();
}

void ImageCopy::receive(const Member& from, const ImagePart& message) {
  if (!request_ || busy_ || from.id != source_.id || message.part != request_->part) return;
  if (request_->image != 0 && message.image != request_->image) return;
  if (message.end.index < request_->least_index || message.end.members.empty() ||
      message.end.epoch > message.term)
    return;
  request_->image = message.image;
  ++request_->part;
  busy_ = true;
  const auto data =
      std::make_shared<std::vector<std::byte>>(message.data.begin(), message.data.end());
  const auto stored = std::make_shared<Result<void>>();
  context_.host.run(
      [this, data, stored] { *stored = context_.log.receive_image(*data); },
      [this, stored, last = message.last, end = message.end, term = message.term] {
        if (context_.control.failed()) return;
        busy_ = false;
        waiting_since_ms_ = context_.host.now_ms();
        // After an I/O error the log may have failed, and would store no later image.
        if (!*stored && stored->error() != Errc::no_space && stored->error() != Errc::corrupt) {
          context_.control.fail(stored->error());
        } else if (!*stored) {
          give_up(*stored);
        } else if (last) {
          install(end, term);
        } else {
          ask();
        }
        context_.control.settle();
      },
      false);
}

// Two things are durable first. The source's term keeps an older leader from truncating the image.
// The staged position lets a restart continue if the state still points into the old log.
void ImageCopy::install(const Forgotten& end, std::uint64_t term) {
  if (term > context_.state->term) context_.state.enter_term(term);
  context_.state.flush_first();
  busy_ = true;
  struct Job {
    Result<void> prepared{};
    Result<void> installed{};
  };
  const auto job = std::make_shared<Job>();
  context_.host.run(
      [this, job, end] {
        const ReplicaLog& log = context_.log;
        // The image may begin later than this log does.
        const Offset skipped =
            std::min(log.received_image_start().value_or(Offset{}), log.end().offset);
        job->prepared = context_.state.check();
        if (job->prepared) job->prepared = context_.host.before_reset(log.committed(), skipped);
        if (job->prepared) job->prepared = context_.log.stage(encode_message(Compacted{end}));
        if (job->prepared) context_.host.before_overwrite(context_.log, 0);
        if (job->prepared) job->installed = context_.log.install_image();
        if (job->prepared && job->installed &&
            context_.log.end() != ReplicaPoint{end.index, {end.offset}})
          job->installed = Error(Errc::corrupt, "the image does not end where its source said");
      },
      [this, job, end] {
        if (context_.control.failed()) return;
        busy_ = false;
        const Result<void>& installed = job->installed;
        if (job->prepared && installed)
          note_installed(end);
        else if (installed || installed.error() == Errc::no_space ||
                 installed.error() == Errc::invalid_argument)
          give_up(job->prepared ? installed : job->prepared);  // the log is unchanged
        else
          context_.control.fail(installed.error());
        context_.control.settle();
      },
      false);
}

void ImageCopy::note_installed(const Forgotten& end) {
  move_commit_position(*context_.state, end);
  context_.tail.reset(end.index, end.epoch, end.offset);
  context_.state.flush_first();
  context_.host.run([this] { (void)(context_.state.check() && context_.log.stage({})); }, [] {},
                    false);
  request_.reset();
  space_error_.reset();
  pause_ms_ = 0;
  on_finished_(true);
}

void ImageCopy::give_up(const Result<void>& stored) {
  constexpr std::uint64_t pause_elections_max = 512;
  if (!stored && stored.error() == Errc::no_space) {
    const std::uint64_t election_ms = context_.settings.election_ms;
    space_error_ = stored.error();
    pause_ms_ = std::clamp(2 * pause_ms_, 2 * election_ms, pause_elections_max * election_ms);
    resume_at_ms_ = context_.host.now_ms() + pause_ms_;
  }
  context_.host.run([this] { context_.log.discard_image(); }, [] {}, false);
  request_.reset();
  on_finished_(false);
}

}  // namespace varve::inline v0::raft
