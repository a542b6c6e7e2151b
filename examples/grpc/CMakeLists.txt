# protobuf_log needs only the core and protobuf.
find_package(Protobuf REQUIRED)

set(generated "${CMAKE_CURRENT_BINARY_DIR}/order.pb")
add_custom_command(
  OUTPUT "${generated}.cc" "${generated}.h"
  COMMAND protobuf::protoc "--proto_path=${CMAKE_CURRENT_SOURCE_DIR}"
          "--cpp_out=${CMAKE_CURRENT_BINARY_DIR}" order.proto
  DEPENDS order.proto
  VERBATIM)
add_custom_target(example_protobuf_log_generated DEPENDS "${generated}.h")

add_executable(example_protobuf_log protobuf_log.cpp "${generated}.cc")
add_dependencies(example_protobuf_log example_protobuf_log_generated)
set_target_properties(example_protobuf_log PROPERTIES OUTPUT_NAME protobuf_log CXX_EXTENSIONS OFF)
target_include_directories(example_protobuf_log SYSTEM PRIVATE "${CMAKE_CURRENT_BINARY_DIR}")
target_link_libraries(example_protobuf_log PRIVATE varve::core protobuf::libprotobuf)
