# The wheel's one library: the C API with the core linked in. pip runs this through pyproject.toml.
cmake_minimum_required(VERSION 3.24...3.30)
project(varve_python LANGUAGES CXX)

set(BUILD_SHARED_LIBS OFF)
set(VARVE_WITH_C ON)
add_subdirectory(.. varve)

file(TOUCH "${PROJECT_BINARY_DIR}/empty.cpp")
add_library(varve_python MODULE "${PROJECT_BINARY_DIR}/empty.cpp")
target_link_libraries(varve_python PRIVATE "$<LINK_LIBRARY:WHOLE_ARCHIVE,varve_c>")
set_target_properties(varve_python PROPERTIES INSTALL_RPATH_USE_LINK_PATH ON)
if(NOT APPLE)
  target_link_options(varve_python PRIVATE "LINKER:--version-script=${varve_SOURCE_DIR}/src/c/exports.map")
endif()
install(TARGETS varve_python LIBRARY DESTINATION varve)
