# A host that has varve's dependencies already, by means of its own. Nothing is built.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/../../../cmake")
foreach(target IN ITEMS asio::asio lz4::lz4 zstd::libzstd)
  add_library(${target} INTERFACE IMPORTED)
endforeach()
foreach(package IN ITEMS asio lz4 zstd)
  find_package(${package} REQUIRED)
endforeach()
