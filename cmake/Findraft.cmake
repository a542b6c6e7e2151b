# Finds a supported libraft (C-Raft) in the system or under CMAKE_PREFIX_PATH: the release 0.15.0 or 0.22.1.
# Defines raft::raft, raft_VERSION and raft_SERIES ("0.15" or "0.22"). If there is none, raft_REFUSAL has
# the cause and the remedy.
#
# The version comes from the header that will be compiled. pkg-config only gives hints.

find_package(PkgConfig QUIET)
if(PkgConfig_FOUND)
  pkg_check_modules(PC_raft QUIET raft)
endif()
find_path(raft_INCLUDE_DIR raft.h HINTS ${PC_raft_INCLUDE_DIRS})
find_library(raft_LIBRARY raft HINTS ${PC_raft_LIBRARY_DIRS})
mark_as_advanced(raft_INCLUDE_DIR raft_LIBRARY)

# Sets raft_VERSION, and raft_SERIES if varve supports it; otherwise says why in `reason`.
function(_raft_identify reason)
  set(header "${raft_INCLUDE_DIR}/raft.h")
  if(NOT raft_INCLUDE_DIR OR NOT EXISTS "${header}" OR NOT EXISTS "${raft_LIBRARY}")
    set(${reason} "it is not installed" PARENT_SCOPE)
    return()
  endif()
  file(STRINGS "${header}" parts REGEX "^#define RAFT_VERSION_(MAJOR|MINOR|RELEASE) +[0-9]+")
  list(TRANSFORM parts REPLACE "^[^0-9]+([0-9]+).*" "\\1")
  list(JOIN parts "." version)
  # 0.15 has no version macro, and varve depends on the layout of its structs.
  file(SHA256 "${header}" digest)
  if(digest STREQUAL "f50fbcd65cc7646bca2cc82fa7487328e3062ab69675504bfb397037327caa94")
    set(version 0.15.0)
  endif()
  set(raft_VERSION "${version}" PARENT_SCOPE)
  if(NOT version MATCHES "^(0\\.15\\.0|0\\.22\\.1)$")
    if(NOT version)
      set(version "an unknown version")
    endif()
    set(${reason} "${header} is of ${version}" PARENT_SCOPE)
    return()
  endif()
  string(REGEX REPLACE "\\.[0-9]+$" "" series "${version}")
  # A program compiled with the header of 0.15 links with 0.22, and then fails at run time.
  file(STRINGS "${raft_LIBRARY}" has_step REGEX "raft_step$" LIMIT_COUNT 1)
  if((has_step AND series STREQUAL "0.15") OR (NOT has_step AND series STREQUAL "0.22"))
    set(${reason} "${header} is of ${version} and ${raft_LIBRARY} is not" PARENT_SCOPE)
    return()
  endif()
  # Later commits also call themselves 0.22.1, but leave it to the caller to free entries and member lists.
  file(READ "${header}" text)
  string(REPLACE "#define RAFT__LEGACY_yes\n" "#define RAFT__LEGACY_\n" text "${text}")
  string(REPLACE "#define RAFT__LEGACY_no\n" "#define RAFT__LEGACY_\n" text "${text}")
  string(SHA256 digest "${text}")
  if(series STREQUAL "0.22"
     AND NOT digest STREQUAL "32d5863b81c05160f890e5b6e0d2c10f95de1b01de5b2f0ea9c0d61e8ea83975")
    set(${reason} "${header} differs from that of the release 0.22.1" PARENT_SCOPE)
    return()
  endif()
  set(raft_SERIES "${series}" PARENT_SCOPE)
endfunction()

set(raft_VERSION "")
set(raft_SERIES "")
set(_raft_reason "a static varve needs the version that it was built with")
_raft_identify(_raft_reason)
string(CONCAT raft_REFUSAL "varve::raft needs libraft 0.15.0 or 0.22.1 (Debian: libraft-dev), but ${_raft_reason}. "
       "Configure varve with -DVARVE_LIBRAFT=fetch to build a private copy of 0.22.1.")

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(
  raft
  REQUIRED_VARS raft_LIBRARY raft_INCLUDE_DIR raft_SERIES
  VERSION_VAR raft_VERSION
  REASON_FAILURE_MESSAGE "${raft_REFUSAL}")
unset(_raft_reason)
if(raft_FOUND AND NOT TARGET raft::raft)
  add_library(raft::raft UNKNOWN IMPORTED)
  set_target_properties(raft::raft PROPERTIES IMPORTED_LOCATION "${raft_LIBRARY}"
                                              INTERFACE_INCLUDE_DIRECTORIES "${raft_INCLUDE_DIR}")
endif()
