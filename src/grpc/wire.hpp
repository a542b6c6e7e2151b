// What the server and the client both need of gRPC: message buffers, TLS files and settings.
#pragma once

#include <google/protobuf/message_lite.h>
#include <grpcpp/support/byte_buffer.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <limits>
#include <sstream>
#include <string>

#include "varve/result.hpp"

namespace varve::inline v0::grpc {

inline ::grpc::ByteBuffer to_buffer(const google::protobuf::MessageLite& message) {
  const ::grpc::Slice slice(message.ByteSizeLong());
  message.SerializeWithCachedSizesToArray(const_cast<std::uint8_t*>(slice.begin()));
  return {&slice, 1};
}

// Empties `buffer`. Returns false if it is malformed.
inline bool parse_buffer(::grpc::ByteBuffer& buffer, google::protobuf::MessageLite& into) {
  ::grpc::Slice slice;
  const bool whole = buffer.TrySingleSlice(&slice).ok() || buffer.DumpToSingleSlice(&slice).ok();
  buffer.Clear();
  return whole && into.ParseFromArray(slice.begin(), static_cast<int>(slice.size()));
}

// An empty path gives an empty string.
inline Result<std::string> read_pem(const std::filesystem::path& path) {
  if (path.empty()) return std::string();
  const std::ifstream file(path, std::ios::binary);
  if (!file) return Error(std::error_code(errno, std::generic_category()), path.string());
  std::ostringstream content;
  content << file.rdbuf();
  if (content.view().find("-----BEGIN ") == std::string_view::npos)
    return Error(Errc::invalid_argument, path.string() + ": expected a file in PEM format");
  return content.str();
}

template <class Number>
int clamp_to_int(Number number) {
  return static_cast<int>(std::clamp<Number>(number, 0, std::numeric_limits<int>::max()));
}

}  // namespace varve::inline v0::grpc
