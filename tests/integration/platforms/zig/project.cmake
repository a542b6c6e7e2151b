# Included after varve's project(): fmt as a header-only library.
add_library(fmt::fmt INTERFACE IMPORTED)
target_include_directories(fmt::fmt INTERFACE "${CMAKE_BINARY_DIR}/zig/include")
target_compile_definitions(fmt::fmt INTERFACE FMT_HEADER_ONLY)
