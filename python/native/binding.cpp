#include "binding.hpp"

#include <vector>

namespace varve::inline v0::python {

PyTypeObject* add_type(PyObject* module, const char* name, std::size_t bytes, unsigned long flags,
                       std::initializer_list<PyType_Slot> slots) {
  std::vector<PyType_Slot> terminated(slots);
  terminated.emplace_back();
  PyType_Spec spec{name, static_cast<int>(bytes), 0,
                   static_cast<unsigned>(flags | Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE),
                   terminated.data()};
  auto* const type = reinterpret_cast<PyTypeObject*>(call(PyType_FromSpec, &spec).release());
  check(PyModule_AddType, module, type);
  return type;
}

void add_definition(PyObject* module, PyMethodDef& definition, const char* name, FastFunction run) {
  // Compilers accept a cast between function types without a warning only through this one.
  const auto untyped = reinterpret_cast<void (*)()>(run);
  definition = {name, reinterpret_cast<PyCFunction>(untyped), METH_FASTCALL, nullptr};
  const Ref function = call(PyCFunction_NewEx, &definition, module, nullptr);
  check(PyModule_AddObjectRef, module, name, function.get());
}

}  // namespace varve::inline v0::python
