# varve::c: the C API. Its shared library keeps one SONAME across releases.

# A C compiler does not link the C++ runtime.
set(runtime "")
set(pkg_config_libs "")
if(NOT BUILD_SHARED_LIBS)
  set(runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
  list(FILTER runtime INCLUDE REGEX "^(stdc\\+\\+|c\\+\\+|m)$")
  list(REMOVE_DUPLICATES runtime)
  list(TRANSFORM runtime PREPEND "-l")
  set(pkg_config_libs -lvarve ${runtime}) # in this order, for linkers that drop unused libraries
endif()

varve_add_component(
  c
  TARGET varve_c
  DESCRIPTION "The C API of varve's log"
  SOURCES append.cpp log.cpp pins.cpp reader.cpp settings.cpp status.cpp
  HEADERS "${PROJECT_SOURCE_DIR}/include/varve/c.h"
  C_ABI 1
  REQUIRES core
  PKG_CONFIG_LIBS ${pkg_config_libs})
target_link_libraries(varve_c PRIVATE varve::core INTERFACE ${runtime})
if(BUILD_SHARED_LIBS AND NOT APPLE) # whose linker has no version scripts
  set(exports "${CMAKE_CURRENT_SOURCE_DIR}/exports.map")
  target_link_options(varve_c PRIVATE "LINKER:--version-script=${exports}")
  set_target_properties(varve_c PROPERTIES LINK_DEPENDS "${exports}")
endif()
