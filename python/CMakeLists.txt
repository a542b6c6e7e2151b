# The wheel's extension module, with the core linked in. pip runs this through pyproject.toml.
cmake_minimum_required(VERSION 3.24...3.30)
project(varve_python LANGUAGES CXX)

set(BUILD_SHARED_LIBS OFF)
set(VARVE_BUILD_PYTHON ON)
add_subdirectory(.. varve)
install(TARGETS varve_python LIBRARY DESTINATION varve)
