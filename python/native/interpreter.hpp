// References, calls into the interpreter, and the GIL. Other files use Python.h only through this.
#pragma once

#include <Python.h>
#include <unistd.h>

#include <memory>
#include <type_traits>
#include <utility>

namespace varve::inline v0::python {

// Thrown when a Python exception is set.
struct Raised {};

// Before Python 3.14, an interpreter that exits ends a daemon thread that asks for the GIL, by
// unwinding its stack. Destructors would then run without the GIL, or abort. This stops the thread
// instead, as later versions do.
class ExitTrap {
 public:
  ExitTrap() = default;
  ExitTrap(const ExitTrap&) = delete;
  ExitTrap& operator=(const ExitTrap&) = delete;
  ~ExitTrap() {
    if (is_set_)
      for (;;) ::pause();
  }

  void lift() noexcept { is_set_ = false; }

 private:
  bool is_set_ = true;
};

// Calls a function of the interpreter that may give up the GIL. Any may that runs Python code, frees
// an object, or raises an exception, whose allocation can start the garbage collector.
template <class Function, class... Arguments>
auto trapped(Function function, Arguments... arguments) {
  ExitTrap trap;
  if constexpr (std::is_void_v<decltype(function(arguments...))>) {
    function(arguments...);
    trap.lift();
  } else {
    const auto result = function(arguments...);
    trap.lift();
    return result;
  }
}

// Owns a reference, or is null. It needs the GIL.
class Ref {
 public:
  Ref() = default;
  explicit Ref(PyObject* owned) noexcept : object_(owned) {}
  Ref(Ref&& other) noexcept : object_(other.release()) {}
  Ref& operator=(Ref&&) = delete;
  ~Ref() {
    if (object_ == nullptr) return;
#ifndef Py_GIL_DISABLED
    if (Py_REFCNT(object_) > 1) {
      Py_DECREF(object_);
      return;
    }
#endif
    drop_last(object_);
  }

  static Ref share(PyObject* borrowed) noexcept {
    Py_XINCREF(borrowed);
    return Ref(borrowed);
  }

  explicit operator bool() const noexcept { return object_ != nullptr; }
  PyObject* get() const noexcept { return object_; }
  PyObject* release() noexcept { return std::exchange(object_, nullptr); }

 private:
  // Inside the destructor, which is noexcept, the compiler may leave out the trap.
  [[gnu::noinline]] static void drop_last(PyObject* object) { trapped(Py_DecRef, object); }

  PyObject* object_ = nullptr;
};

// Calls a function of the interpreter that returns a new reference. Throws if that is null.
template <class Function, class... Arguments>
Ref call(Function function, Arguments... arguments) {
  PyObject* const result = trapped(function, arguments...);
  if (result == nullptr) throw Raised();
  return Ref(result);
}

// The same for a function that returns a negative number after an error.
template <class Function, class... Arguments>
int check(Function function, Arguments... arguments) {
  const int result = trapped(function, arguments...);
  if (result < 0) throw Raised();
  return result;
}

// Runs the handlers of the signals that have arrived. They may call anything, so hold no lock.
inline void check_signals() { check(PyErr_CheckSignals); }

class ReleasedGil {
 public:
  ReleasedGil() = default;
  ReleasedGil(const ReleasedGil&) = delete;
  ReleasedGil& operator=(const ReleasedGil&) = delete;
  ~ReleasedGil() { restore(thread_); }

  // Takes the GIL for as long as `work` runs.
  template <class Work>
  void with_gil(const Work& work) const {
    const auto release = [](PyThreadState*) { PyEval_SaveThread(); };
    restore(thread_);
    const std::unique_ptr<PyThreadState, decltype(release)> held(thread_, release);
    work();
  }

  void handle_signals() const { with_gil(check_signals); }

 private:
  // Inside the destructor, which is noexcept, the compiler may leave out the trap.
  [[gnu::noinline]] static void restore(PyThreadState* thread) {
    trapped(PyEval_RestoreThread, thread);
  }

  PyThreadState* const thread_ = PyEval_SaveThread();
};

// Returns what `work` returns. Other threads run meanwhile, and `work` must use no Python object.
template <class Work>
auto without_gil(const Work& work) {
  const ReleasedGil released;
  return work();
}

// On a free-threaded Python, protects one object as the GIL would.
class ObjectLock {
 public:
  ObjectLock(const ObjectLock&) = delete;
  ObjectLock& operator=(const ObjectLock&) = delete;
#ifdef Py_GIL_DISABLED
  explicit ObjectLock(PyObject* object) { trapped(PyCriticalSection_Begin, &section_, object); }
  ~ObjectLock() { PyCriticalSection_End(&section_); }

 private:
  PyCriticalSection section_{};
#else
  explicit ObjectLock(PyObject* /*object*/) {}
#endif
};

}  // namespace varve::inline v0::python
