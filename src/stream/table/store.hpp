// Store: the durable map that the coordinators keep their state in.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream/api/topics.hpp"
#include "stream/base/executor.hpp"

namespace varve::inline v0::stream {

// A Table on a single node; in a cluster, a part of a ReplicatedTable during one leadership. Reads
// see only durable changes. Any thread; no member blocks.
class VARVE_EXPORT Store {
 public:
  using Changes = std::vector<KeyValue>;

  Store() = default;
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  virtual ~Store() = default;

  virtual std::optional<std::string> get(std::string_view key) const = 0;
  virtual Changes scan(std::string_view prefix) const = 0;

  // Applies `changes` atomically. Callbacks run in order, so an empty write is a barrier. `done`
  // may be empty. A restart may find a failed write, unless a later one with changes has succeeded.
  //
  // enqueue() may be called under a lock, to fix the order; call kick() after releasing it.
  virtual void enqueue(Changes changes, Done<Status> done) = 0;
  virtual void kick() = 0;
  void write(Changes changes, Done<Status> done) {
    enqueue(std::move(changes), std::move(done));
    kick();
  }

  // For a value that this build cannot decode.
  virtual Error undecodable() const = 0;

  // Errc::none, or the error for all further requests to a coordinator on this store.
  virtual Errc refusal() const = 0;

  // Wraps a timer's task, so that it does not run after the store's users have been destroyed.
  virtual Task guard(Task task) const { return task; }

  // Checks an invariant of a coordinator, and returns `holds`. A violation is logged when `after`
  // ends, and from then on refusal() is an error. `rule` must be static text.
  bool ensure(bool holds, std::string_view rule, Deferred& after) {
    if (!holds) after.add([this, rule] { go_offline(rule); });
    return holds;
  }

 private:
  virtual void go_offline(std::string_view violated_rule) = 0;
};

}  // namespace varve::inline v0::stream
