// varve._native: the compiled part of the Python package.
#include "module.hpp"

#include <cstdint>
#include <new>

#include "binding.hpp"
#include "varve/embedding.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::python {
namespace {

// The types are global, and objects must not pass between interpreters.
void claim_for_this_interpreter() {
  static const std::int64_t first = PyInterpreterState_GetID(PyInterpreterState_Get());
  if (first != PyInterpreterState_GetID(PyInterpreterState_Get()))
    refuse(PyExc_ImportError, "another interpreter of this process has imported varve; %s",
           "use it from only one");
}

void add_members(PyObject* module) {
  detail::watch_forks();
  for (const auto add :
       {add_appends, add_arguments, add_backups, add_batches, add_checkpoint_files, add_completions,
        add_deadlines, add_errors, add_events, add_key_indexes, add_logs, add_metrics, add_opening,
        add_pins, add_readers, add_shared_readers, add_state, add_stored_records})
    add(module);
  add_function<restore_sigbus_handler>(module, "restore_sigbus_handler");
  check(PyModule_AddStringConstant, module, "VERSION", VARVE_VERSION_STRING);
  check(PyModule_AddObjectRef, module, "MODULES", call(PyDict_New).get());
}

// A later import gets the members of the first, because open logs have its types. The interpreter
// keeps those, so that an application can finalize it and initialize another.
int fill_module(PyObject* module) {
  const Ref filled(shielded([&] {
    claim_for_this_interpreter();
    PyObject* const kept = PyInterpreterState_GetDict(PyInterpreterState_Get());
    if (kept == nullptr) throw std::bad_alloc();
    const Ref key = call(PyUnicode_FromFormat, "varve._native at %p", PyModule_GetDef(module));
    if (PyObject* const first = PyDict_GetItem(kept, key.get())) {
      check(PyDict_Merge, PyModule_GetDict(module), first, /*override=*/0);
    } else {
      add_members(module);
      check(PyDict_SetItem, kept, key.get(), call(PyDict_Copy, PyModule_GetDict(module)).get());
    }
    return none();
  }));
  return filled ? 0 : -1;
}

PyObject* define_module() {
  static PyModuleDef_Slot slots[] = {{Py_mod_exec, reinterpret_cast<void*>(fill_module)},
#ifdef Py_GIL_DISABLED
                                     {Py_mod_gil, Py_MOD_GIL_NOT_USED},
#endif
                                     {}};
  static PyModuleDef definition{PyModuleDef_HEAD_INIT,
                                "varve._native",
                                nullptr,
                                0,
                                nullptr,
                                slots,
                                nullptr,
                                nullptr,
                                nullptr};
  return PyModuleDef_Init(&definition);
}

}  // namespace
}  // namespace varve::inline v0::python

PyMODINIT_FUNC PyInit__native() {  // NOLINT(*-identifier*): Python looks for this name
  return varve::python::define_module();
}
