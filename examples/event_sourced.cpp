// An event store for bank accounts. See docs/library/patterns.md.
//
//   event_sourced [DIRECTORY] < COMMANDS
//
// Each line is a command: its id, and ACCOUNT EXPECTED_VERSION CENTS for each account to change.
#include <chrono>
#include <cstdint>
#include <functional>
#include <iostream>
#include <map>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <varve/varve.hpp>

namespace {

struct Account {
  std::int64_t version = 0;  // the number of its events
  std::int64_t cents = 0;
};

struct Change {
  std::string account{};
  std::int64_t expected_version = 0;
  std::int32_t cents = 0;
};

struct Command {
  std::string id{};  // chosen by the client, and the same in each retry
  std::vector<Change> changes{};
};

class Bank {
 public:
  explicit Bank(varve::Log log) : log_(std::move(log)) {}

  // Applies the events that are new to this object. Nothing else changes the accounts.
  varve::Result<void> catch_up() {
    if (auto end = log_.read_barrier(std::chrono::seconds(1)); !end) return end.error();
    varve::Reader reader = log_.reader(next_);
    for (const varve::RecordView& record : reader) {
      const varve::OwnedRecord event = varve::to_owned(record);
      Account& account = accounts_[event.key.value_or("")];
      std::istringstream fields(event.value.value_or(""));
      std::int64_t version = 0;
      std::int32_t cents = 0;
      std::string command;
      if (!(fields >> version >> cents >> command) || version != account.version + 1)
        return varve::Error(varve::Errc::corrupt,
                            "unexpected event at offset " + std::to_string(event.offset.value));
      account = {version, account.cents + cents};
      stored_.insert(command);
      next_ = event.offset + 1;
    }
    return reader.status();
  }

  // Returns the reply. After an error the events may be stored or not, and a repeat is safe.
  varve::Result<std::string> attempt(const Command& command) {
    if (auto current = catch_up(); !current) return current.error();
    if (stored_.contains(command.id)) return std::string("stored");

    std::map<std::string, Account> changed;
    varve::Batch events;  // atomic, so that a transfer cannot lose money
    for (const auto& [name, expected_version, cents] : command.changes) {
      const Account before = accounts_.contains(name) ? accounts_.at(name) : Account();
      Account& account = changed.try_emplace(name, before).first->second;
      if (account.version != expected_version) return std::string("stale");
      account = {account.version + 1, account.cents + cents};
      if (account.cents < 0) return std::string("overdrawn");
      events.add(name,
                 std::to_string(account.version) + ' ' + std::to_string(cents) + ' ' + command.id);
    }
    // Fails if the log has anything that these checks have not seen, such as an earlier attempt.
    if (auto added = log_.append(events, {.expected_end = next_}); !added) return added.error();
    return std::string("stored");
  }

  const std::map<std::string, Account>& accounts() const { return accounts_; }

 private:
  varve::Log log_;
  varve::Offset next_{};
  std::map<std::string, Account> accounts_;
  std::set<std::string> stored_;  // the ids of commands
};

// Repeats the command until its outcome is known. Throws after 16 s of pauses, or on other errors.
std::string execute(const Command& command, std::optional<Bank>& bank,
                    const std::function<varve::Log()>& open) {
  using varve::Errc;
  for (std::chrono::milliseconds pause(1);; pause *= 2) {
    if (!bank) bank.emplace(open());
    const auto reply = bank->attempt(command);
    if (reply) return *reply;
    const varve::Error& error = reply.error();
    if (error == Errc::failed) bank.reset();  // only reopening shows what the disk has
    const bool may_pass = error == Errc::failed || error == Errc::indeterminate ||
                          error == Errc::conflict || error == Errc::not_leader ||
                          error == Errc::timed_out;
    if (!may_pass || pause > std::chrono::seconds(10)) throw varve::Exception(error);
    std::this_thread::sleep_for(pause);
  }
}

Command parse(const std::string& line) {
  std::istringstream words(line);
  Command command;
  words >> command.id;
  do {
    Change& change = command.changes.emplace_back();
    if (!(words >> change.account >> change.expected_version >> change.cents))
      throw std::invalid_argument("expected ID ACCOUNT EXPECTED_VERSION CENTS..., not: " + line);
  } while (!(words >> std::ws).eof());
  return command;
}

}  // namespace

int main(int argc, char** argv) try {
  const auto open = [&] { return varve::Log::open(argc > 1 ? argv[1] : "bank").value(); };
  std::optional<Bank> bank(open());
  for (std::string line; std::getline(std::cin, line);) {
    const Command command = parse(line);
    std::cout << command.id + ' ' + execute(command, bank, open) << std::endl;
  }
  bank->catch_up().value();
  for (const auto& [name, account] : bank->accounts())
    std::cout << name << " has " << account.cents << " at version " << account.version << '\n';
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
