# varve::tier: archives of logs in object stores.

find_package(CURL 7.88 REQUIRED)
find_package(pugixml REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(nlohmann_json REQUIRED)
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/tier/*.hpp")

varve_add_component(
  tier
  TARGET varve_tier
  DESCRIPTION "Archives of varve's logs in a directory, S3, GCS or Azure"
  SOURCES archive/archive.cpp
          archive/archive_admin.cpp
          archive/archive_histories.cpp
          archive/archive_keys.cpp
          archive/archive_reader.cpp
          archive/catalog.cpp
          archive/downloads.cpp
          archive/histories.cpp
          archive/object_format.cpp
          archive/packed_segment.cpp
          archive/packed_storage.cpp
          archive/push.cpp
          store/directory_store.cpp
          store/object_store.cpp
          store/text.cpp
          store/aws_credentials.cpp
          store/aws_endpoints.cpp
          store/aws_signature.cpp
          store/azure_store.cpp
          store/http.cpp
          store/http_store.cpp
          store/open_store.cpp
          store/s3_store.cpp
  HEADERS ${headers}
  REQUIRES core
  FIND_STATIC_DEPENDENCIES "CURL" "pugixml" "OpenSSL 3" "fmt 9"
  PKG_CONFIG_STATIC_REQUIRES "libcurl" "pugixml" "libcrypto" "fmt")
target_link_libraries(
  varve_tier
  PUBLIC varve::core
  PRIVATE CURL::libcurl pugixml::pugixml OpenSSL::Crypto fmt::fmt)
target_include_directories(
  varve_tier SYSTEM
  PRIVATE $<TARGET_PROPERTY:nlohmann_json::nlohmann_json,INTERFACE_INCLUDE_DIRECTORIES>)
varve_use_utf8(varve_tier)
