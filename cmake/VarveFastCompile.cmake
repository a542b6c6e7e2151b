# What VARVE_FAST_COMPILE changes for every target. None of it is exported.

include(CheckCXXCompilerFlag)
include(CheckLinkerFlag)

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # By default gcc starts to collect its garbage at a size that every unity file exceeds. In KiB.
  add_compile_options(--param=ggc-min-heapsize=524288 -pipe)
  # Without it, -O0 emits a function for each instantiation of std::move and std::forward.
  check_cxx_compiler_flag(-ffold-simple-inlines VARVE_HAS_FOLD_SIMPLE_INLINES)
  if(VARVE_HAS_FOLD_SIMPLE_INLINES)
    add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-ffold-simple-inlines>)
  endif()
endif()

# mold, if it works here and the user chose no linker.
if(NOT CMAKE_LINKER_TYPE AND NOT "${CMAKE_CXX_FLAGS} ${CMAKE_EXE_LINKER_FLAGS}" MATCHES "-fuse-ld=|--ld-path=")
  unset(VARVE_HAS_MOLD CACHE) # it may have been installed or removed since the last run
  check_linker_flag(CXX -fuse-ld=mold VARVE_HAS_MOLD)
  if(VARVE_HAS_MOLD)
    add_link_options($<$<LINK_LANGUAGE:CXX>:-fuse-ld=mold>)
  endif()
endif()

if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  # Otherwise a precompiled header from ccache counts as outdated.
  add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
endif()

# The headers of the standard library and fmt that most units include.
set(varve_common_headers algorithm array atomic charconv chrono condition_variable deque filesystem functional
                         future map memory mutex optional random set string thread unordered_map vector fmt/format.h)
list(TRANSFORM varve_common_headers REPLACE "(.+)" "<\\1>")

# Lets the broker's modules and the command share one precompiled header. Only clang also stores
# instantiated templates in it, and accepts it for targets that define different macros.
function(varve_precompile_broker_headers)
  if(NOT TARGET varve_stream OR NOT CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    return()
  endif()
  if(NOT TARGET fmt::fmt)
    find_package(fmt 9 REQUIRED)
  endif()
  set(settings POSITION_INDEPENDENT_CODE ON CXX_EXTENSIONS OFF CXX_VISIBILITY_PRESET hidden
               VISIBILITY_INLINES_HIDDEN ON)
  file(CONFIGURE OUTPUT broker_pch.cpp CONTENT "")
  add_library(varve_broker_pch OBJECT "${PROJECT_BINARY_DIR}/broker_pch.cpp")
  target_link_libraries(varve_broker_pch PRIVATE varve::core fmt::fmt)
  target_include_directories(varve_broker_pch PRIVATE "${PROJECT_SOURCE_DIR}/src")
  target_precompile_headers(varve_broker_pch PRIVATE ${varve_common_headers} <varve/log.hpp> [["stream/api/service.hpp"]])
  set_target_properties(varve_broker_pch PROPERTIES ${settings})
  varve_set_warnings(varve_broker_pch)
  foreach(name IN ITEMS stream cluster auth telemetry gateway kafka grpc http cli_log cli_parts cli_client)
    if(TARGET varve_${name})
      set_target_properties(varve_${name} PROPERTIES ${settings})
      target_precompile_headers(varve_${name} REUSE_FROM varve_broker_pch)
    endif()
  endforeach()
endfunction()
