# Finds Intel's ISA-L, by pkg-config or in the standard places. Defines isal::isal.

if(TARGET isal::isal)
  set(isal_FOUND TRUE)
  return()
endif()

find_package(PkgConfig QUIET)
if(PkgConfig_FOUND)
  pkg_check_modules(PC_isal QUIET libisal)
endif()
find_path(isal_INCLUDE_DIR isa-l/crc.h HINTS ${PC_isal_INCLUDE_DIRS})
find_library(isal_LIBRARY isal HINTS ${PC_isal_LIBRARY_DIRS})
mark_as_advanced(isal_INCLUDE_DIR isal_LIBRARY)

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(isal REQUIRED_VARS isal_LIBRARY isal_INCLUDE_DIR)
if(isal_FOUND)
  add_library(isal::isal UNKNOWN IMPORTED)
  set_target_properties(isal::isal PROPERTIES IMPORTED_LOCATION "${isal_LIBRARY}"
                                              INTERFACE_INCLUDE_DIRECTORIES "${isal_INCLUDE_DIR}")
endif()
