cmake_minimum_required(VERSION 3.22...3.30)

# version.hpp is the one place where the version is written.
file(STRINGS include/varve/version.hpp varve_version_line REGEX "VARVE_VERSION_STRING")
string(REGEX MATCH "[0-9]+\\.[0-9]+\\.[0-9]+" varve_version "${varve_version_line}")

project(
  varve
  VERSION ${varve_version}
  DESCRIPTION "An embeddable, durable commit log"
  LANGUAGES CXX)

# The command, the tests and some examples need Linux.
if(CMAKE_SYSTEM_NAME MATCHES "Linux|Android")
  set(varve_platform linux)
  set(varve_with_tools ${PROJECT_IS_TOP_LEVEL})
elseif(UNIX)
  set(varve_platform posix)
  set(varve_with_tools OFF)
else()
  message(FATAL_ERROR "varve does not support ${CMAKE_SYSTEM_NAME}; build it for Linux or macOS")
endif()
if(APPLE AND CMAKE_OSX_DEPLOYMENT_TARGET AND CMAKE_OSX_DEPLOYMENT_TARGET VERSION_LESS 13.3)
  message(FATAL_ERROR "varve needs macOS 13.3 or later; raise CMAKE_OSX_DEPLOYMENT_TARGET from ${CMAKE_OSX_DEPLOYMENT_TARGET}")
endif()
set(VARVE_PLATFORM ${varve_platform} CACHE STRING "The system calls that the core uses: linux or posix")

# Everything but the library is for those who work on varve itself; a project that embeds varve with
# add_subdirectory gets one target and nothing else.
option(VARVE_BUILD_CLI "Build the varve command" ${varve_with_tools})
option(VARVE_SPLIT_CLI "Let the command load the broker from a shared library, and only when a call needs it" ON)
option(VARVE_BUILD_TESTS "Build the tests" ${varve_with_tools})
option(VARVE_BUILD_EXAMPLES "Build the examples" ${varve_with_tools})
option(VARVE_BUILD_BENCH "Build the benchmarks (needs Google Benchmark)" OFF)
option(VARVE_BUILD_PYTHON "Build the Python package in python/ of the build directory (needs Python's headers)" OFF)
option(VARVE_INSTALL "Generate install rules" ${PROJECT_IS_TOP_LEVEL})
option(VARVE_PACKAGE "Generate CPack settings for Debian packages and a tarball" OFF)
option(VARVE_WITH_C "Build varve::c, the C API" OFF)
option(VARVE_WITH_COMPRESS "Build varve::compress (needs zstd, lz4, Snappy and zlib)" OFF)
option(VARVE_WITH_ENCRYPT "Build varve::encrypt (needs OpenSSL and utfcpp)" OFF)
option(VARVE_WITH_RAFT "Build varve::raft (needs libraft)" OFF)
option(VARVE_WITH_TIER "Build varve::tier (needs libcurl, pugixml, OpenSSL, nlohmann JSON, fmt and utfcpp)" OFF)
option(VARVE_WITH_STREAM "Build varve::stream (needs VARVE_WITH_COMPRESS, ISA-L, fmt and utfcpp)" OFF)
option(VARVE_WITH_CLUSTER "Build varve::cluster (needs VARVE_WITH_STREAM and VARVE_WITH_RAFT)" OFF)
option(VARVE_WITH_AUTH "Build varve::auth (needs VARVE_WITH_STREAM, OpenSSL, libcurl and nlohmann JSON)" OFF)
option(VARVE_WITH_TELEMETRY "Build varve::telemetry (needs VARVE_WITH_STREAM, libcurl and nlohmann JSON)" OFF)
option(VARVE_WITH_KAFKA "Build varve::kafka (needs VARVE_WITH_AUTH, Asio and RE2)" OFF)
option(VARVE_WITH_GRPC "Build varve::grpc (needs VARVE_WITH_AUTH, Asio, gRPC and protobuf)" OFF)
option(VARVE_WITH_HTTP "Build varve::http (needs VARVE_WITH_AUTH, Asio and Boost.Beast)" OFF)
option(VARVE_SKIP_UNAVAILABLE "Skip an enabled module whose libraries are missing, instead of failing" OFF)
option(VARVE_FAST_COMPILE "For development: build quickly, and optimize only up to VARVE_LAST_OPTIMIZED" OFF)
# The crash explorer and the simulator need the core and Raft optimized.
set(VARVE_LAST_OPTIMIZED raft CACHE STRING "With VARVE_FAST_COMPILE, the last module that is optimized")
mark_as_advanced(VARVE_LAST_OPTIMIZED)
option(VARVE_WERROR "Treat warnings as errors" OFF)

list(PREPEND CMAKE_MODULE_PATH "${PROJECT_SOURCE_DIR}/cmake") # before modules of a host's that are called the same
include(VarveWarnings)
include(VarveComponent)
include(VarveRenames)
include(VarveUnity)
if(VARVE_FAST_COMPILE)
  include(VarveFastCompile)
endif()

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME development)

# varve has no C++20 modules, and scanning for them turns off unity builds.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

if(PROJECT_IS_TOP_LEVEL)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Kind of build" FORCE)
  endif()
  if(NOT DEFINED CMAKE_CXX_COMPILER_LAUNCHER)
    find_program(VARVE_CCACHE ccache)
    mark_as_advanced(VARVE_CCACHE)
    if(VARVE_CCACHE)
      set(CMAKE_CXX_COMPILER_LAUNCHER "${VARVE_CCACHE}")
    endif()
  endif()
else()
  # A host without a build type gets an optimized varve. The last -O counts, so this one goes before
  # the host's compile options. The host's flags come earlier still, and must have none.
  get_directory_property(varve_options COMPILE_OPTIONS)
  set(varve_CXX_flags "${CMAKE_CXX_COMPILER_ARG1} ${CMAKE_CXX_FLAGS}")
  set(varve_C_flags "${CMAKE_C_COMPILER_ARG1} ${CMAKE_C_FLAGS} $ENV{CFLAGS}") # libraft may enable C later
  foreach(language IN ITEMS C CXX)
    if(NOT CMAKE_BUILD_TYPE AND NOT varve_${language}_flags MATCHES "[ \t]-O")
      list(PREPEND varve_options "$<$<AND:$<CONFIG:>,$<COMPILE_LANGUAGE:${language}>>:-O2>")
    endif()
  endforeach()
  set_directory_properties(PROPERTIES COMPILE_OPTIONS "${varve_options}")
endif()

# The optional modules, each after those that it needs.
set(varve_modules c compress encrypt net raft tier stream cluster auth telemetry gateway kafka
                  grpc http)
file(REMOVE "${PROJECT_BINARY_DIR}/skipped-modules.txt")
add_subdirectory(cmake/dependencies)

find_package(Threads REQUIRED)
if(NOT TARGET xxHash::xxhash)
  find_package(xxHash 0.8 REQUIRED)
endif()

# At -Og, gcc fails on functions that xxHash forces inline; in 0.8.1, only those for streaming.
string(TOUPPER "CMAKE_CXX_FLAGS_${CMAKE_BUILD_TYPE}" varve_type_flags)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU"
   AND "${CMAKE_CXX_FLAGS} ${${varve_type_flags}}" MATCHES "-Og")
  if(NOT xxHash_VERSION VERSION_EQUAL 0.8.1)
    add_compile_definitions(XXH_NO_INLINE_HINTS=1)
  endif()
  set(varve_checksum_options -O2) # so that it still inlines them where speed matters
  set_source_files_properties(src/core/runtime/checksum.cpp PROPERTIES COMPILE_OPTIONS -O2)
endif()

file(GLOB varve_headers CONFIGURE_DEPENDS include/varve/*.hpp include/varve/detail/*/*.hpp
     include/varve/testing/*.hpp)

varve_add_component(
  core
  TARGET varve
  DESCRIPTION "An embeddable, durable commit log"
  HEADERS ${varve_headers}
  FIND_DEPENDENCIES "Threads"
  PKG_CONFIG_LIBS "-pthread" "-ldl")
# dladdr and dlopen are in libdl before glibc 2.34.
target_link_libraries(varve PUBLIC Threads::Threads PRIVATE ${CMAKE_DL_LIBS})
target_include_directories(varve PRIVATE "${PROJECT_SOURCE_DIR}/src/core")
varve_drop_unused_code(varve)
foreach(folder IN ITEMS platform runtime storage append read maintenance admin log
                        compaction keys journal async replica)
  add_subdirectory(src/core/${folder})
endforeach()
if(CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64")
  if(VARVE_BUILD_FUZZ) # only ASan can find something in xxHash's loops: a range out of bounds
    set(varve_checksum_options -O2 -fno-sanitize=fuzzer-no-link,undefined)
  endif()
  # Called only where the processor has them.
  set(varve_avx2_options -mavx2 ${varve_checksum_options})
  set_source_files_properties(src/core/runtime/checksum_avx2.cpp
                              PROPERTIES COMPILE_OPTIONS "${varve_avx2_options}")
  set(varve_avx512_options -mavx512f ${varve_checksum_options})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU") # gcc 12 warns of its own header
    list(APPEND varve_avx512_options "-Wno-maybe-uninitialized" "-Wno-uninitialized")
  endif()
  set_source_files_properties(src/core/runtime/checksum_avx512.cpp
                              PROPERTIES COMPILE_OPTIONS "${varve_avx512_options}")
endif()
# Only the header: the sources define XXH_INLINE_ALL, so xxHash is no dependency of who links varve.
target_include_directories(
  varve SYSTEM PRIVATE $<TARGET_PROPERTY:xxHash::xxhash,INTERFACE_INCLUDE_DIRECTORIES>)

# Not an option: the modules that open sockets need it.
if(VARVE_WITH_RAFT OR VARVE_WITH_KAFKA OR VARVE_WITH_GRPC OR VARVE_WITH_HTTP)
  set(VARVE_WITH_NET ON)
endif()
if(VARVE_WITH_GRPC OR VARVE_WITH_HTTP)
  set(VARVE_WITH_GATEWAY ON)
endif()

if(VARVE_BUILD_CLI OR VARVE_WITH_HTTP)
  add_subdirectory(src/json)
endif()

if(VARVE_FAST_COMPILE AND VARVE_BUILD_FUZZ) # only the core's targets are slow without optimization
  add_compile_options(-O0)
endif()
foreach(module IN LISTS varve_modules)
  string(TOUPPER "${module}" upper)
  if(VARVE_WITH_${upper})
    add_subdirectory(src/${module})
  endif()
  if(VARVE_FAST_COMPILE AND module STREQUAL VARVE_LAST_OPTIMIZED)
    add_compile_options(-O0)
  endif()
endforeach()
# Not for the library: it would have to be the one that its host has.
if((VARVE_BUILD_CLI OR VARVE_BUILD_TESTS) AND NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()
if(VARVE_BUILD_CLI)
  add_subdirectory(src/cli)
endif()
if(VARVE_FAST_COMPILE)
  varve_precompile_broker_headers()
endif()
if(VARVE_BUILD_PYTHON)
  add_subdirectory(python/native)
endif()
if(VARVE_BUILD_EXAMPLES)
  add_subdirectory(examples)
endif()
if(VARVE_BUILD_TESTS)
  if(VARVE_FAST_COMPILE) # tests choose their own level
    get_directory_property(options COMPILE_OPTIONS)
    list(REMOVE_ITEM options -O0)
    set_directory_properties(PROPERTIES COMPILE_OPTIONS "${options}")
  endif()
  enable_testing()
  add_subdirectory(tests)
endif()
if(VARVE_BUILD_BENCH)
  add_subdirectory(bench)
endif()
varve_balance_units("${PROJECT_SOURCE_DIR}")
if(VARVE_INSTALL)
  varve_install_package()
  include(VarveInstallFiles)
endif()
if(VARVE_PACKAGE)
  include(VarvePackage)
endif()
