# varve::http: serves a broker as JSON over HTTP and over TCP, with a web console.

if(NOT TARGET varve_auth)
  message(FATAL_ERROR "VARVE_WITH_HTTP needs VARVE_WITH_STREAM and VARVE_WITH_AUTH")
endif()
find_package(Boost 1.81 CONFIG REQUIRED)
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

# The console and the OpenAPI document become arrays in assets.inc.
file(GLOB assets CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" openapi.json
     console/*.html console/*.js console/*.css console/*.svg)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${assets})
set(arrays "")
set(table "")
foreach(asset IN LISTS assets)
  string(MAKE_C_IDENTIFIER "${asset}" name)
  file(READ "${CMAKE_CURRENT_SOURCE_DIR}/${asset}" content HEX)
  string(REGEX REPLACE "(..)" "0x\\1," content "${content}")
  string(APPEND arrays "const unsigned char ${name}[] = {${content}0};\n")
  string(APPEND table "{\"${asset}\", ${name}, sizeof ${name} - 1},\n")
endforeach()
file(GENERATE OUTPUT generated/assets.inc
     CONTENT "${arrays}const EmbeddedFile embedded_files[] = {\n${table}};\n")

set(sources
    append.cpp
    call.cpp
    failure.cpp
    fields.cpp
    page_reader.cpp
    record_body.cpp
    revision.cpp
    routes.cpp
    truncation.cpp
    handlers/acls.cpp
    handlers/cluster.cpp
    handlers/group_reset.cpp
    handlers/groups.cpp
    handlers/queues.cpp
    handlers/records.cpp
    handlers/search.cpp
    handlers/session.cpp
    handlers/status.cpp
    handlers/topic_changes.cpp
    handlers/topics.cpp
    handlers/transactions.cpp
    handlers/disk.cpp
    handlers/users.cpp
    json_actions.cpp
    admission.cpp
    connection.cpp
    event_stream.cpp
    exchange.cpp
    gateway.cpp
    http_connection.cpp
    json_connection.cpp
    json_server.cpp
    message.cpp
    server.cpp
    session_cookie.cpp
    assets.cpp
    request_parser.cpp)
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/http/*.hpp")

varve_add_component(
  http
  TARGET varve_http
  DESCRIPTION "HTTP and JSON servers and a web console for varve's broker"
  SOURCES ${sources}
  HEADERS ${headers}
  REQUIRES auth
  FIND_STATIC_DEPENDENCIES "OpenSSL 3" "fmt 9" "simdjson"
  PKG_CONFIG_STATIC_REQUIRES "libssl" "libcrypto" "fmt" "simdjson")
target_link_libraries(
  varve_http
  PUBLIC varve::stream varve::auth
  PRIVATE fmt::fmt $<BUILD_INTERFACE:Boost::headers>)
target_include_directories(varve_http PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/generated")
set_source_files_properties(assets.cpp request_parser.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
varve_use_json(varve_http)
varve_use_net(varve_http)
target_sources(varve_http PRIVATE $<TARGET_OBJECTS:varve_gateway>)
