// The requests of a replica's host: appends, barriers, member changes and named readers.
#include <algorithm>
#include <string>
#include <system_error>
#include <utility>

#include "raft/consensus/replica.hpp"

namespace varve::inline v0::raft {

// Returns why nothing can be appended now.
std::optional<Error> Replica::refusal() const {
  if (failure_) return Error(Errc::failed, failure_->message());
  if (!leads()) return leaders_.not_leader();
  if (writes_.disk_is_full()) {
    const std::string why = writes_.shortage().empty() ? "its disk is full" : writes_.shortage();
    return Error(Errc::no_space,
                 "the leader cannot write (" + why + ") and is transferring leadership; try again");
  }
  if (commits_stalled()) return Error(Errc::no_space, no_majority);
  return std::nullopt;
}

void Replica::append(std::vector<Proposal> proposals) {
  std::optional<Error> why = refusal();
  if (!why) why = proposals_.check(proposals, term());
  for (Proposal& one : proposals) {
    if (why && one.may_forward && forwarder_.has_target())
      forwarder_.append(std::move(one));
    else if (why)
      completions_.post([done = std::move(one.done), error = *why] { done(error); });
    else
      proposals_.push_if(std::move(one), term());
  }
  settle();
}

// With other voters, the next election might not show the loss.
bool Replica::refuses_member_change(const Done<void>& done) {
  if (!cache_.awaits_owner()) return false;
  completions_.post([done] {
    done(Error(std::make_error_code(std::errc::device_or_resource_busy),
               "the group is recovering from a power loss; try again"));
  });
  settle();
  return true;
}

void Replica::add(const Member& member, Done<void> done) {
  if (!refuses_member_change(done)) changes_.add(member, std::move(done));
}

void Replica::remove(std::uint64_t id, Done<void> done) {
  if (!refuses_member_change(done)) changes_.remove(id, std::move(done));
}

void Replica::set_write_quorum(unsigned members) {
  quorum_.set(members);
  if (!quorum_.empty()) settle();
}

void Replica::await_write_quorum(Offset end, Done<void> done) {
  const auto index = tail_.first_reaching(end.value);
  if (leads() && index) {
    quorum_.wait(*index, host_.now_ms(), std::move(done));
  } else {
    const Error error =
        leads() ? Error(Errc::invalid_argument, "the log ends at offset " +
                                                    std::to_string(tail_.last().end_offset) +
                                                    ", before " + std::to_string(end.value))
                : leaders_.not_leader();
    completions_.post([done = std::move(done), error] { done(error); });
  }
  settle();
}

void Replica::read_barrier(Done<Offset> done) {
  if (!settings_.forwards) return add_barrier(std::move(done));
  // A leader that is deposed meanwhile asks its successor.
  if (!forwarder_.has_target())
    return add_barrier([this, done = std::move(done)](const Result<Offset>& end) {
      const bool has_moved = !end && end.error() == Errc::not_leader && forwarder_.has_target();
      has_moved ? read_barrier(done) : done(end);
    });
  forwarder_.read_barrier(std::move(done));
  settle();
}

bool Replica::expects_leader(const Error& error) const {
  return error == Errc::not_leader && !error.leader() && !failure_ && removed_by().empty();
}

void Replica::add_barrier(Done<Offset> done) {
  if (leads()) {
    const std::uint64_t index = std::max(engine_->commit_index(), engine_->first_of_term());
    barriers_.add(id(), index, host_.now_ms(), std::move(done));
    ask_to_confirm();
  } else {
    completions_.post([done = std::move(done), error = leaders_.not_leader()] { done(error); });
  }
  settle();
}

void Replica::open_reader(const std::string& name, Offset start, Done<Offset> done) {
  reader_requests_.open(name, start, std::move(done));
  settle();
}

void Replica::open_reader_at_start(const std::string& name, Done<OpenedReader> done) {
  reader_requests_.open_at_start(name, std::move(done));
  settle();
}

void Replica::commit_reader(const std::string& name, Offset offset, Done<Offset> done) {
  reader_requests_.commit(name, offset, std::move(done));
  settle();
}

void Replica::remove_reader(const std::string& name, Done<Offset> done) {
  reader_requests_.remove(name, std::move(done));
  settle();
}

void Replica::ask_to_confirm() {
  for (const Member& member : members())
    if (member.id != id() && member.role == MemberRole::voter)
      outbox_.send(member, Confirm{term(), barriers_.round()});
}

}  // namespace varve::inline v0::raft
