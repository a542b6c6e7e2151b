// The storage of a Raft library; see docs/library/raft-store.md.
#include <cstdint>
#include <iostream>
#include <iterator>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include <varve/varve.hpp>

// Only one thread at a time may append, overwrite or restart. Errors are varve::Exception.
class RaftStore {
 public:
  using Number = std::uint64_t;                  // an index or a term; both begin at 1
  using Entry = std::pair<Number, std::string>;  // its term and its data

  explicit RaftStore(varve::Log log) : log_(std::move(log)) {
    for (varve::Reader reader = log_.reader({first()}); reader.next_offset().value < next();) {
      const varve::Offset index = reader.next_offset();
      const bool found = reader.advance();
      if (!found || reader.record().offset != index) note(index.value, 0);  // damaged or lost
      if (found)
        note(reader.record().offset.value, number(varve::text(reader.record().key.value())));
      if (const auto read = reader.status(); !read && read.error() != varve::Errc::corrupt)
        read.value();
    }
  }

  Number first() const { return log_.start_offset().value; }
  Number next() const { return log_.end_offset().value; }
  Number last_durable() const { return log_.durable_offset().value - 1; }
  Entry entry(Number index) const {
    varve::OwnedRecord record = log_.read({index}).value();
    return {number(record.key.value()), std::move(record.value.value())};
  }
  Number term_at(Number index) const {
    const std::lock_guard lock(mutex_);
    if (index < first() || index >= next()) return 0;
    const Number term = std::prev(terms_.upper_bound(index))->second;
    return term != 0 ? term : entry(index).first;  // which reports the damage
  }

  Number append(Number term, const std::string& data) {
    note(next(), term);
    const std::string key = std::to_string(term);
    const varve::Record record{.key = varve::bytes(key), .value = varve::bytes(data)};
    return log_.append(record, {.ack = varve::Ack::os}).value().value;
  }
  Number overwrite(Number index, Number term, const std::string& data) {
    log_.truncate_suffix({index}).value();
    return append(term, data);
  }
  void compact(Number last) { log_.skip_to({last + 1}).value(); }
  void restart(Number index) { varve::restart_at(log_, {index}).value(); }
  void flush() { log_.sync().value(); }
  void flush(varve::SyncHandler done) { varve::sync_async(log_, std::move(done)).value(); }

  void vote(const std::string& state) { store_value(log_, "vote", varve::bytes(state)).value(); }
  std::string vote() const { return load_value(log_, "vote").value().value_or(""); }

 private:
  static Number number(std::string_view digits) { return std::stoull(std::string(digits)); }
  void note(Number index, Number term) {
    const std::lock_guard lock(mutex_);
    terms_.erase(terms_.lower_bound(index), terms_.end());
    if (terms_.empty() || terms_.rbegin()->second != term) terms_[index] = term;
  }

  varve::Log log_;
  mutable std::mutex mutex_;
  std::map<Number, Number> terms_;  // by the index at which each begins; 0: unreadable
};

int main(int argc, char** argv) try {
  RaftStore store(varve::Log::open(argc > 1 ? argv[1] : "raft", {.first_offset = {1}}).value());
  std::string verb, data;
  for (RaftStore::Number index = 0, term = 0; std::cin >> verb;) {
    if (verb == "append" && std::cin >> term >> data) store.append(term, data);
    if (verb == "overwrite" && std::cin >> index >> term >> data)
      store.overwrite(index, term, data);
    if (verb == "compact" && std::cin >> index) store.compact(index);
    if (verb == "restart" && std::cin >> index) store.restart(index);
    if (verb == "vote" && std::cin >> data) store.vote(data);
    store.flush();
    const RaftStore::Number last_term = store.term_at(store.next() - 1);
    std::cout << store.first() << ' ' << store.next() << ' ' << last_term << ' ' << store.vote()
              << std::endl;
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "raft_store: " << error.what() << '\n';
  return 1;
}
