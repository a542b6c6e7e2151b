# varve::auth: users, ACLs and listener security for all gateways.

if(NOT TARGET varve_stream)
  message(FATAL_ERROR "VARVE_WITH_AUTH needs VARVE_WITH_STREAM=ON")
endif()
find_package(OpenSSL 3 REQUIRED)
find_package(CURL 7.87 REQUIRED) # earlier versions cannot abandon a DNS lookup
find_package(nlohmann_json REQUIRED)

file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/auth/*.hpp")
varve_add_component(
  auth
  TARGET varve_auth
  DESCRIPTION "Authentication and access control for varve's gateways"
  SOURCES access_control.cpp
          accounts.cpp
          acl.cpp
          acl_rules.cpp
          audited_admin.cpp
          bearer_message.cpp
          configured_users.cpp
          credential.cpp
          crypto.cpp
          jwt.cpp
          key_source.cpp
          listener_security.cpp
          password_checker.cpp
          sasl.cpp
          scram.cpp
          session_signer.cpp
          session_token.cpp
          signing_key.cpp
          stored_format.cpp
          token_verifier.cpp
          user_set.cpp
  HEADERS ${headers}
  REQUIRES stream
  FIND_STATIC_DEPENDENCIES "CURL" "OpenSSL 3"
  PKG_CONFIG_STATIC_REQUIRES "libcrypto" "libcurl")
target_link_libraries(
  varve_auth
  PUBLIC varve::stream
  PRIVATE CURL::libcurl OpenSSL::Crypto)
target_include_directories(
  varve_auth SYSTEM
  PRIVATE $<TARGET_PROPERTY:nlohmann_json::nlohmann_json,INTERFACE_INCLUDE_DIRECTORIES>)
varve_use_utf8(varve_auth)
