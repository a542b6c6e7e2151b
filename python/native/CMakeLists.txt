# varve._native, the compiled part of the Python package. python/varve in the build directory becomes a
# package that can be imported: this module beside links to the sources.

if(NOT Python3_EXECUTABLE)
  find_package(Python3 3.10 REQUIRED COMPONENTS Interpreter)
endif()

# FindPython3 knows the headers of a free-threaded Python only since CMake 3.30.
execute_process(
  COMMAND "${Python3_EXECUTABLE}" -c "from sysconfig import get_config_var as get, get_path
print(get_path('include'), get('EXT_SUFFIX'), get('Py_GIL_DISABLED') or 0, sep=';', end='')"
  OUTPUT_VARIABLE python_facts COMMAND_ERROR_IS_FATAL ANY)
list(POP_FRONT python_facts python_headers python_suffix python_is_free_threaded)
if(NOT EXISTS "${python_headers}/Python.h")
  message(FATAL_ERROR "${Python3_EXECUTABLE} has no Python.h in ${python_headers}. On Debian, install python3-dev.")
endif()

set(c_api "${varve_SOURCE_DIR}/src/c") # Python has its settings and its optional modules
add_library(
  varve_python MODULE
  append.cpp arguments.cpp batch.cpp binding.cpp completions.cpp cursor.cpp deadline.cpp errors.cpp log.cpp
  module.cpp opening.cpp pins.cpp reader.cpp shared_reader.cpp state.cpp stored_record.cpp
  backup.cpp checkpoint_files.cpp events.cpp key_index.cpp metrics.cpp
  "${c_api}/module_table.cpp" "${c_api}/modules.cpp" "${c_api}/settings.cpp")
target_include_directories(varve_python PRIVATE "${varve_SOURCE_DIR}/src")
target_include_directories(varve_python SYSTEM PRIVATE "${python_headers}")
target_link_libraries(varve_python PRIVATE varve::core)
foreach(module IN ITEMS compress encrypt)
  if(TARGET varve_${module})
    string(TOUPPER "${module}" upper)
    target_compile_definitions(varve_python PRIVATE VARVE_C_HAS_${upper})
    target_link_libraries(varve_python PRIVATE varve_${module})
  endif()
endforeach()
varve_set_warnings(varve_python)

# One module serves every Python from 3.10 on that has a GIL. The others have no stable ABI.
if(NOT python_is_free_threaded)
  target_compile_definitions(varve_python PRIVATE Py_LIMITED_API=0x030A0000)
  set(python_suffix .abi3.so)
endif()

if(APPLE)
  target_link_options(varve_python PRIVATE "LINKER:-undefined,dynamic_lookup")
else()
  target_compile_options(varve_python PRIVATE -fno-plt) # a scan makes six calls into Python for a record
  target_link_options(varve_python PRIVATE "LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
endif()

set(package "${CMAKE_BINARY_DIR}/python/varve")
set_target_properties(
  varve_python
  PROPERTIES PREFIX ""
             OUTPUT_NAME _native
             SUFFIX "${python_suffix}"
             LIBRARY_OUTPUT_DIRECTORY "$<1:${package}>" # without a folder for the configuration
             CXX_EXTENSIONS OFF
             CXX_VISIBILITY_PRESET hidden
             VISIBILITY_INLINES_HIDDEN ON
             UNITY_BUILD ON
             UNITY_BUILD_BATCH_SIZE 0
             INSTALL_RPATH_USE_LINK_PATH ON)

file(MAKE_DIRECTORY "${package}")
file(GLOB sources CONFIGURE_DEPENDS "${varve_SOURCE_DIR}/python/varve/*.py")
foreach(source IN LISTS sources)
  cmake_path(GET source FILENAME name)
  file(CREATE_LINK "${source}" "${package}/${name}" SYMBOLIC)
endforeach()
