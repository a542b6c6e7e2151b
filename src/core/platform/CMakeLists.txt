# The system calls that differ between operating systems.
if(NOT VARVE_PLATFORM MATCHES "^(linux|posix)$")
  message(FATAL_ERROR "VARVE_PLATFORM is '${VARVE_PLATFORM}'; set it to linux or posix")
endif()
target_sources(varve PRIVATE ${VARVE_PLATFORM}.cpp)

# A global Log may close after the core's static mutexes are destroyed. On macOS, locking them fails then.
if(APPLE AND CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  target_compile_options(varve PRIVATE -fno-c++-static-destructors)
endif()
