# varve::auth: users, ACLs and listener security for all gateways.

if(NOT TARGET varve_stream)
  message(FATAL_ERROR "VARVE_WITH_AUTH needs VARVE_WITH_STREAM=ON")
endif()
find_package(OpenSSL 3 REQUIRED)

file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/auth/*.hpp")
varve_add_component(
  auth
  TARGET varve_auth
  DESCRIPTION "Authentication and access control for varve's gateways"
  SOURCES access_control.cpp
          acl.cpp
          credential.cpp
          crypto.cpp
          listener_security.cpp
          password_checker.cpp
          sasl.cpp
          scram.cpp
          stored_format.cpp
          user_set.cpp
  HEADERS ${headers}
  REQUIRES stream
  FIND_STATIC_DEPENDENCIES "OpenSSL 3"
  PKG_CONFIG_STATIC_REQUIRES "libcrypto")
target_link_libraries(
  varve_auth
  PUBLIC varve::stream
  PRIVATE OpenSSL::Crypto)
