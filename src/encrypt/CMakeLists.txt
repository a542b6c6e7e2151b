# varve::encrypt: encryption at rest.

find_package(OpenSSL 3 REQUIRED)

varve_add_component(
  encrypt
  TARGET varve_encrypt
  DESCRIPTION "Encryption at rest for varve's logs and brokers"
  SOURCES cipher.cpp key_file.cpp xaes.cpp
  HEADERS "${PROJECT_SOURCE_DIR}/include/varve/encrypt/keys.hpp"
  REQUIRES core
  FIND_STATIC_DEPENDENCIES "OpenSSL 3"
  PKG_CONFIG_STATIC_REQUIRES "libcrypto")
target_link_libraries(
  varve_encrypt
  PUBLIC varve::core
  PRIVATE OpenSSL::Crypto)
varve_use_utf8(varve_encrypt)
