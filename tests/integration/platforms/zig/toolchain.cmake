# Cross-compiles with the program ZIG for ZIG_TARGET, such as aarch64-linux-musl or aarch64-macos.

list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES ZIG ZIG_TARGET)
string(REGEX MATCH "^[^-]+" CMAKE_SYSTEM_PROCESSOR "${ZIG_TARGET}")
if(ZIG_TARGET MATCHES "macos")
  set(CMAKE_SYSTEM_NAME Darwin)
else()
  set(CMAKE_SYSTEM_NAME Linux)
endif()
if(CMAKE_C_COMPILER OR CMAKE_CXX_COMPILER)
  return()
endif()

# zig_tool(VARIABLE COMMAND ARG..): CMake takes one program for a tool, so this writes a script.
function(zig_tool variable command)
  set(script "${CMAKE_BINARY_DIR}/zig/${command}")
  list(JOIN ARGN " " arguments)
  file(WRITE "${script}" "#!/bin/sh\nexec '${ZIG}' ${command} ${arguments} \"$@\"\n")
  file(CHMOD "${script}" PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
  set(${variable} "${script}" CACHE FILEPATH "")
endfunction()

# Without optimization, zig turns UndefinedBehaviorSanitizer on by default.
zig_tool(CMAKE_C_COMPILER cc -target ${ZIG_TARGET} -fno-sanitize=undefined)
zig_tool(CMAKE_CXX_COMPILER c++ -target ${ZIG_TARGET} -fno-sanitize=undefined)
zig_tool(CMAKE_AR ar)
zig_tool(CMAKE_RANLIB ranlib)
# zig has no install_name_tool. Libraries are built as they are installed, so nothing calls it.
set(CMAKE_INSTALL_NAME_TOOL false CACHE STRING "")
set(CMAKE_BUILD_WITH_INSTALL_RPATH ON CACHE BOOL "")
set(CMAKE_CXX_COMPILER_LAUNCHER "" CACHE STRING "") # zig has its own cache

# This machine's header-only libraries, copied away from the headers of its C library.
set(headers "${CMAKE_BINARY_DIR}/zig/include")
file(COPY /usr/include/catch2 /usr/include/fmt /usr/include/xxhash.h DESTINATION "${headers}")
set(xxHash_INCLUDE_DIR "${headers}" CACHE PATH "")
set(Catch2_DIR "${CMAKE_CURRENT_LIST_DIR}" CACHE PATH "")
set(CMAKE_PROJECT_varve_INCLUDE "${CMAKE_CURRENT_LIST_DIR}/project.cmake" CACHE FILEPATH "")
