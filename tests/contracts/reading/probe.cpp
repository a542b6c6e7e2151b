// Writes and reads the log in a directory as the lines of its input say; see adapters.py. It answers
// each with any number of lines "record VALUE", and one line that begins with another word.
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <utility>

#include "source.hpp"
#include "varve/file_storage.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::probe {
namespace {

// Holds up the syncs of the files that are open, on request.
class SlowStorage final : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file || is_slow_) return file;
    return std::unique_ptr<StorageFile>(std::make_unique<File>(*std::move(file), is_slow_));
  }

  void set_slow(bool is_slow) {
    is_slow_ = is_slow;
    is_slow_.notify_all();
  }

 private:
  class File final : public ForwardingFile {
   public:
    File(std::unique_ptr<StorageFile> inner, std::atomic<bool>& is_slow)
        : ForwardingFile(std::move(inner)), is_slow_(is_slow) {}

    Result<void> sync() override {
      is_slow_.wait(true);
      return ForwardingFile::sync();
    }

   private:
    std::atomic<bool>& is_slow_;
  };

  std::atomic<bool> is_slow_{false};
};

template <class Action>
Step attempt(const Action& action) try {
  return action();
} catch (const std::exception& error) {
  return {"error", error.what()};
}

void print(const Step& step) { std::cout << step.kind << ' ' << step.text << '\n'; }

class Probe {
 public:
  explicit Probe(std::string directory) : directory_(std::move(directory)) {}

  Step run(const std::string& command, std::istream& words) {
    Offset number;
    if (command == "write") {
      storage_ = std::make_shared<SlowStorage>(open_file_storage(directory_, true).value());
      writer_ = std::make_shared<Log>(
          Log::open(storage_, {.segment_bytes = 64U << 10U, .reader_pins = true}).value());
    } else if (command == "append" || command == "append_unsynced") {
      for (std::string value; words >> value;)
        writer().append(key_of(value), value, {Ack::os}).value();
      if (command == "append") writer().sync().value();
    } else if (command == "begin_append") {
      begin_append(words);
    } else if (command == "finish_append") {
      storage_->set_slow(false);
      appending_.get().value();
    } else if (command == "roll") {
      writer().roll().value();
    } else if (command == "tick") {
      writer().tick().value();
    } else if (command == "trim" && words >> number.value) {
      writer().truncate_prefix(number).value();
    } else if (command == "truncate" && words >> number.value) {
      writer().truncate_suffix(number).value();
    } else if (command == "expire") {
      writer().set_retention({.bytes = 1}).value();
      writer().tick().value();
      writer().set_retention({}).value();
      return {"ok", std::to_string(writer().start_offset().value)};
    } else if (command == "close_writer") {
      writer().close().value();
#ifdef VARVE_PROBE_TIER
    } else if (command == "push") {
      open_archive(directory_).push(writer(), {.pin = ""}).value();
    } else if (command == "trim_archive" && words >> number.value) {
      open_archive(directory_).truncate_prefix(number).value();
#endif
    } else {
      return run_reader(command, words);
    }
    return {"ok"};
  }

 private:
  Log& writer() {
    if (!writer_) throw std::logic_error("there is no writer");
    return *writer_;
  }

  void begin_append(std::istream& words) {
    std::string value;
    words >> value;
    const Offset offset = writer().end_offset();
    storage_->set_slow(true);
    appending_ = std::async(std::launch::async,
                            [this, value] { return writer().append(key_of(value), value); });
    writer().wait(offset, Ack::os, std::chrono::minutes(1)).value();
  }

  Step run_reader(const std::string& command, std::istream& words) {
    std::uint64_t number = 0;
    if (command == "open") {
      open(words);
    } else if (command == "read" && words >> number) {
      for (; number > 0; --number) {
        Step step = source_->next();
        if (step.kind != "record") return step;
        print(step);
      }
      return {"enough"};
    } else if (std::string key; command == "select" && words >> key) {
      source_->select(key);
    } else if (command == "read_in_child") {
      return read_in_child();
    } else if (command == "await_end") {
      return source_->await_end();
    } else if (command == "move_to" && words >> number) {
      source_->move_to({number});
    } else if (command == "close" && c_source_ != nullptr) {
      c_source_->close_log();
    } else if (command == "close") {
      log_->close().value();
    } else {
      throw std::logic_error("unknown command: " + command);
    }
    return {"ok"};
  }

  // Reads the writer's Log if there is one.
  void open(std::istream& words) {
    Opening how{{}, directory_, {}};
    words >> how.kind;
    if (std::uint64_t start = 0; words >> start) how.start = Offset{start};
    source_.reset();
    if (how.kind.starts_with("c_")) {
      auto source = open_c_source(how);
      c_source_ = source.get();
      source_ = std::move(source);
      return;
    }
    log_ =
        writer_
            ? writer_
            : std::make_shared<Log>(Log::open(directory_, {.access = Access::read_only}).value());
    source_ = open_source(*log_, how);
  }

  Step read_in_child() {
    std::cout.flush();
    const pid_t child = fork();
    if (child == 0) {
      alarm(60);
      const Step step = attempt([this] { return source_->next_in_child(); });
      print(step);
      if (step.kind == "record") print({"enough"});
      std::cout.flush();
      _exit(0);
    }
    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child || status != 0) return {"hangs"};
    return {};
  }

  std::string directory_;
  std::shared_ptr<SlowStorage> storage_;
  std::shared_ptr<Log> writer_;
  std::future<Result<Offset>> appending_;
  std::shared_ptr<Log> log_;
  std::unique_ptr<Source> source_;
  CSource* c_source_ = nullptr;  // `source_`, if it is one
};

}  // namespace
}  // namespace varve::probe

int main(int argc, char** argv) {
  using namespace varve::probe;
  if (argc != 2) return 2;
  Probe probe(argv[1]);
  for (std::string line, command; std::getline(std::cin, line); std::cout.flush()) {
    std::istringstream words(line);
    words >> command;
    alarm(120);  // a call that hangs must fail its cell, not the whole table
    const Step step = attempt([&] { return probe.run(command, words); });
    if (!step.kind.empty()) print(step);
  }
  _exit(0);  // a sync may still be held up
}
