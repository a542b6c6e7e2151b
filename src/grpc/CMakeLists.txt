# varve::grpc: serves a broker to gRPC clients, and is such a client.

if(NOT TARGET varve_auth)
  message(FATAL_ERROR "VARVE_WITH_GRPC needs VARVE_WITH_STREAM and VARVE_WITH_AUTH")
endif()
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()
# gRPC's package also finds Protobuf and Abseil, in the way that gRPC was built with them.
find_package(gRPC CONFIG REQUIRED)

set(schema "${PROJECT_SOURCE_DIR}/proto/varve/v1/broker.proto")
set(generated "${CMAKE_CURRENT_BINARY_DIR}/varve/v1/broker.pb")
add_custom_command(
  OUTPUT "${generated}.cc" "${generated}.h"
  COMMAND protobuf::protoc "--proto_path=${PROJECT_SOURCE_DIR}/proto"
          "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}" "${schema}"
  DEPENDS "${schema}"
  VERBATIM)
set_source_files_properties("${generated}.cc" PROPERTIES COMPILE_OPTIONS -w
                                                         SKIP_UNITY_BUILD_INCLUSION ON)
# The generated headers alone, for tools that read the sources without building them.
add_custom_target(varve_grpc_generated DEPENDS "${generated}.h")

set(sources
    acceptor.cpp
    call.cpp
    client.cpp
    consume.cpp
    context.cpp
    credentials.cpp
    failure.cpp
    produce.cpp
    reactor.cpp
    server.cpp
    topics.cpp
    "${generated}.cc")
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/grpc/*.hpp")

varve_add_component(
  grpc
  TARGET varve_grpc
  DESCRIPTION "A gRPC server and client for varve's broker"
  SOURCES ${sources}
  HEADERS ${headers}
  REQUIRES auth
  FIND_STATIC_DEPENDENCIES "OpenSSL 3" "fmt 9" "gRPC CONFIG"
  PKG_CONFIG_STATIC_REQUIRES "libssl" "libcrypto" "fmt" "grpc++" "protobuf"
  PKG_CONFIG_LIBS "-lgrpc++_reflection")
add_dependencies(varve_grpc varve_grpc_generated)
target_include_directories(varve_grpc SYSTEM PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
varve_use_utf8(varve_grpc)
target_link_libraries(
  varve_grpc
  PUBLIC varve::stream varve::auth
  PRIVATE fmt::fmt gRPC::grpc++ gRPC::grpc++_reflection protobuf::libprotobuf absl::strings)
varve_use_net(varve_grpc)
target_sources(varve_grpc PRIVATE $<TARGET_OBJECTS:varve_gateway>)

if(VARVE_INSTALL)
  include(GNUInstallDirs)
  install(FILES "${schema}" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/varve/v1")
endif()
