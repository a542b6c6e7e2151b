# Catch2 without Debian's library, which is for this machine's processor.
add_library(Catch2::Catch2 INTERFACE IMPORTED)
target_include_directories(Catch2::Catch2 INTERFACE "${CMAKE_BINARY_DIR}/zig/include")
target_compile_options(Catch2::Catch2 INTERFACE -Wno-c2y-extensions) # its macros use __COUNTER__
list(APPEND CMAKE_MODULE_PATH /usr/lib/cmake/Catch2)
