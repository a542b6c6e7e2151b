# A test includes this program in a namespace, after the headers that it needs.
set(program "${PROJECT_SOURCE_DIR}/examples/event_sourced.cpp")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${program}")
file(READ "${program}" code)
string(REGEX REPLACE "#include [^\n]*" "" code "${code}")
file(CONFIGURE OUTPUT excerpts/event_store.inc CONTENT "@code@" @ONLY)
target_include_directories(${target} PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/excerpts")
