// Archives that fill any message with values, and that list its error codes.
#pragma once

#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "kafka/wire/apis.hpp"

namespace varve::test {

namespace wire = kafka::wire;

// Sets every number to 1, every string to "x", and gives every array one element.
struct Filler {
  template <class T>
  void operator()(T& field, int /*first*/ = 0, int /*last*/ = 0) {
    if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      field = static_cast<T>(1);
    } else {
      field.io(*this);
    }
  }
  template <class T>
  void operator()(std::optional<T>& field, int /*first*/ = 0, int /*last*/ = 0) {
    (*this)(field.emplace());
  }
  template <class T>
  void operator()(std::vector<T>& field, int /*first*/ = 0, int /*last*/ = 0) {
    (*this)(field.emplace_back());
  }
  void operator()(std::string& field, int /*first*/ = 0, int /*last*/ = 0) { field = "x"; }
  void operator()(wire::Blob& field, int /*first*/ = 0, int /*last*/ = 0) { field.data = "blob"; }
  void operator()(wire::Records& field, int /*first*/ = 0, int /*last*/ = 0) {
    field.data = bytes("records");
  }
  void operator()(wire::Uuid& field, int /*first*/ = 0, int /*last*/ = 0) { field = {}; }
};

template <class Message>
Message filled() {
  Message message;
  Filler()(message);
  return message;
}

struct ErrorList {
  template <class T>
  void operator()(T& field, int /*first*/ = 0, int /*last*/ = 0) {
    if constexpr (std::is_enum_v<T>) {
      if (field != wire::Code::none) codes.push_back(static_cast<int>(field));
    } else if constexpr (requires { field.io(*this); }) {
      field.io(*this);
    }
  }
  template <class T>
  void operator()(std::vector<T>& field, int /*first*/ = 0, int /*last*/ = 0) {
    for (T& element : field) (*this)(element);
  }

  std::vector<int> codes{};
};

// The error codes anywhere in a response, in wire order.
template <class Response>
std::vector<int> errors_of(Response response) {
  ErrorList list;
  list(response);
  return list.codes;
}

inline std::string joined(const wire::Frame& frame) {
  std::string all;
  for (const Bytes piece : frame.pieces()) all += text(piece);
  return all;
}

// A whole request with its size prefix.
template <class Request>
std::string request_frame(Request request, int version, std::int32_t correlation_id = 7) {
  wire::Encoder encoder = wire::begin_request(Request::api, version, correlation_id, "test");
  encoder(request);
  return joined(std::move(encoder).finish());
}

}  // namespace varve::test
