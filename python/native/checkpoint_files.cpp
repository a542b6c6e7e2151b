// Writes and reads a checkpoint's state in pieces.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "arguments.hpp"
#include "binding.hpp"
#include "module.hpp"

namespace varve::inline v0::python {
namespace {

// Python code may keep it beyond the call that lends the writer, and use it on any thread.
class StateWriter {
 public:
  // Without the GIL. Null ends the loan, after a running write.
  void lend(CheckpointWriter* writer) {
    const std::lock_guard lock(mutex_);
    writer_ = writer;
  }

  std::size_t write(PyObject* data) {
    if (!owner_.is_here()) throw Closed{"the checkpoint belongs to the parent process"};
    Loans loans;
    const Bytes piece = loans.bytes_of(data);
    without_gil([&] {
      const std::lock_guard lock(mutex_);
      if (writer_ == nullptr) throw Closed{"the function that saves the checkpoint has returned"};
      writer_->write(piece).value();
    });
    return piece.size();
  }

 private:
  const Owner owner_{};
  std::mutex mutex_;
  CheckpointWriter* writer_ = nullptr;
};

// Calls `save` with a StateWriter. Its exception leaves the log unchanged.
void save_checkpoint(const SharedLog& log, PyObject* offset, PyObject* save, PyObject* keep_from) {
  const Offset at = to_offset(offset, "offset");
  const CheckpointOptions options{.keep_from = to_optional_offset(keep_from, "keep_from")};
  const Ref boxed = box<StateWriter>();
  auto& state = unbox<StateWriter>(boxed.get());
  bool has_raised = false;
  const ReleasedGil released;
  const auto write = [&](CheckpointWriter& writer) -> Result<void> {
    state.lend(&writer);
    released.with_gil([&] {
      has_raised = !Ref(trapped(PyObject_CallFunctionObjArgs, save, boxed.get(), nullptr));
    });
    state.lend(nullptr);
    if (has_raised) return Error(Errc::invalid_argument, "saving the state raised an exception");
    return {};
  };
  const auto stored = log->checkpoint(at, write, options);
  if (has_raised) throw Raised();
  stored.value();
}

struct OpenState {
  explicit OpenState(CheckpointReader opened) : reader(std::move(opened)) {}

  std::mutex mutex;
  CheckpointReader reader;
  std::optional<Error> failure;  // it repeats, so the end means a whole state
};
using StateReader = Closable<std::unique_ptr<OpenState>>;

// Returns a StateReader with the offset and the size, or null.
Ref open_checkpoint(const SharedLog& log) {
  auto reader = without_gil([&] { return log->last_checkpoint(); }).value();
  if (!reader) return {};
  const CheckpointInfo info = reader->info();
  return tuple_of(box<StateReader>(std::make_unique<OpenState>(std::move(*reader)),
                                   Closed{"the checkpoint is closed, or belongs to the parent "
                                          "process"}),
                  info.offset, info.bytes);
}

// Returns up to `size` bytes, and none at the end.
Ref read_checkpoint(StateReader& handle, PyObject* size) {
  constexpr std::uint64_t piece_bytes_max = 1U << 20;
  const auto shared = handle.get();
  std::vector<std::byte> piece(std::min(to_offset(size, "size").value, piece_bytes_max));
  const std::size_t filled = without_gil([&] {
    OpenState& state = **shared;
    const std::lock_guard lock(state.mutex);
    if (state.failure) throw Exception(*state.failure);
    const auto read = state.reader.read(piece);
    if (!read) state.failure = read.error();
    return read.value();
  });
  return to_python(Bytes(piece.data(), filled));
}

void close_checkpoint(StateReader& handle) { handle.close(); }

}  // namespace

void add_checkpoint_files(PyObject* module) {
  add_box<StateWriter>(module, "varve._native.StateWriter");
  add_box<StateReader>(module, "varve._native.StateReader");
  add_function<save_checkpoint>(module, "save_checkpoint");
  add_function<&StateWriter::write>(module, "write_checkpoint");
  add_function<open_checkpoint>(module, "open_checkpoint");
  add_function<read_checkpoint>(module, "read_checkpoint");
  add_function<close_checkpoint>(module, "close_checkpoint");
}

}  // namespace varve::inline v0::python
