# varve::c: the C API. Its shared library keeps one SONAME across releases.

# It offers the codecs and the cipher if their modules are built.
set(modules "")
foreach(module IN ITEMS compress encrypt)
  string(TOUPPER "${module}" upper)
  if(VARVE_WITH_${upper})
    list(APPEND modules ${module})
    set_property(SOURCE module_table.cpp APPEND PROPERTY COMPILE_DEFINITIONS VARVE_C_HAS_${upper})
  endif()
endforeach()
list(TRANSFORM modules PREPEND varve_ OUTPUT_VARIABLE module_targets)
set(linked_modules ${modules})
if(VARVE_PACKAGE)
  set(linked_modules "")
endif()

# A C compiler does not link the C++ runtime.
set(runtime "")
set(pkg_config_libs "")
if(NOT BUILD_SHARED_LIBS)
  set(runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
  list(FILTER runtime INCLUDE REGEX "^(stdc\\+\\+|c\\+\\+|m)$")
  list(REMOVE_DUPLICATES runtime)
  list(TRANSFORM runtime PREPEND "-l")
  list(TRANSFORM module_targets PREPEND "-l" OUTPUT_VARIABLE pkg_config_libs)
  list(APPEND pkg_config_libs -lvarve ${runtime}) # in this order, for linkers that drop unused libraries
endif()

set(headers callbacks.h checkpoint.h embedding.h log.h options.h pins.h reader.h status.h)
list(APPEND headers backup.h key_index.h log_store.h metrics.h shared_reader.h write_ahead.h)
list(TRANSFORM headers PREPEND "${PROJECT_SOURCE_DIR}/include/varve/c/")

varve_add_component(
  c
  TARGET varve_c
  DESCRIPTION "The C API of varve's log"
  SOURCES append.cpp checkpoint.cpp compaction.cpp completions.cpp embedding.cpp journal.cpp keys.cpp log.cpp
          modules.cpp options.cpp pins.cpp reader.cpp settings.cpp shared_reader.cpp
          status.cpp subscription.cpp
  HEADERS "${PROJECT_SOURCE_DIR}/include/varve/c.h" ${headers}
  C_ABI 1
  REQUIRES core ${linked_modules}
  PKG_CONFIG_LIBS ${pkg_config_libs})
target_sources(varve_c PRIVATE backup.cpp key_index.cpp log_store.cpp metrics.cpp write_ahead.cpp)
target_link_libraries(varve_c PRIVATE varve::core INTERFACE ${runtime})
if(BUILD_SHARED_LIBS AND NOT APPLE) # whose linker has no version scripts
  set(exports "${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
  target_link_options(varve_c PRIVATE "LINKER:--version-script=${exports}")
  set_target_properties(varve_c PROPERTIES LINK_DEPENDS "${exports}")
endif()

if(NOT VARVE_PACKAGE)
  target_sources(varve_c PRIVATE module_table.cpp)
  target_link_libraries(varve_c PRIVATE ${module_targets})
  return()
endif()

# The Debian package of the C API must not depend on that of the modules, so it loads them if they are there.
target_compile_definitions(varve_c PRIVATE VARVE_C_PLUGIN="libvarve_c_modules.so.${varve_soversion}")
target_link_libraries(varve_c PRIVATE ${CMAKE_DL_LIBS})
if(modules)
  add_library(varve_c_modules SHARED module_table.cpp)
  target_include_directories(varve_c_modules PRIVATE "${PROJECT_SOURCE_DIR}/src")
  target_link_libraries(varve_c_modules PRIVATE ${module_targets})
  set_target_properties(varve_c_modules PROPERTIES SOVERSION ${varve_soversion} CXX_VISIBILITY_PRESET hidden)
  varve_set_warnings(varve_c_modules)
  varve_find_own_libraries(varve_c_modules LIBDIR)
  install(TARGETS varve_c_modules LIBRARY COMPONENT runtime NAMELINK_SKIP)
endif()
