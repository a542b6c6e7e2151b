# varve::compress: codecs for batches.

# By the modules of ours, which know what the packages of others may call their targets.
find_package(zstd MODULE REQUIRED)
find_package(lz4 MODULE REQUIRED)
find_package(Snappy REQUIRED)
find_package(ZLIB REQUIRED)

set(sources codecs.cpp gzip.cpp lz4.cpp snappy.cpp zstd.cpp)
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/compress/*.hpp")

varve_add_component(
  compress
  TARGET varve_compress
  DESCRIPTION "Compression for varve's logs: zstd, lz4, snappy, gzip"
  SOURCES ${sources}
  HEADERS ${headers}
  REQUIRES core
  FIND_STATIC_DEPENDENCIES "zstd MODULE" "lz4 MODULE" "Snappy" "ZLIB"
  FIND_MODULES Findzstd.cmake Findlz4.cmake
  PKG_CONFIG_STATIC_REQUIRES "libzstd" "liblz4" "snappy" "zlib")
target_link_libraries(
  varve_compress
  PUBLIC varve::core
  PRIVATE zstd::libzstd lz4::lz4 Snappy::snappy ZLIB::ZLIB)
