// Failure: why a request is refused. Handlers throw it, and Call turns it into the reply.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "json/record_json.hpp"
#include "stream/api/common.hpp"

namespace varve::inline v0::http {

using json_form::Json;

// The offsets that a read of a partition can return.
struct PartitionBounds {
  std::int32_t partition = 0;
  std::int64_t start = 0;
  std::int64_t end = 0;
};

struct Failure : std::exception {
  Failure(unsigned http_status, std::string name, std::string text, std::string at = {})
      : status(http_status),
        code(std::move(name)),
        message(std::move(text)),
        field(std::move(at)) {}
  explicit Failure(const stream::Status& failed, std::string at = {});

  const char* what() const noexcept override { return message.c_str(); }

  // Appends "; " and `advice` to the message.
  void advise(std::string_view advice);

  // {"error": {"code", "message", "field", "remedy"}}, with the members of `bounds`
  Json to_json() const;

  unsigned status = 500;
  std::string code{};
  std::string message{};
  std::string field{};   // the parameter, header or JSON field at fault, if there is one
  std::string remedy{};  // the end of the message, if advise() has added it
  std::optional<PartitionBounds> bounds{};
};

// Status 400, with the message "FIELD WHY".
Failure invalid_field(std::string_view field, std::string_view why);

// Status 416. `field` gave the position, and `advice` says how to go on.
Failure outside_partition(std::int64_t offset, const PartitionBounds& bounds, std::string field,
                          std::string_view advice);

// The failure of a read. For damage, it advises `from` with the offset after it.
Failure read_failure(const stream::Status& status);

// Throws a Failure unless the status is ok.
void require_ok(const stream::Status& status);

// One line of JSON. Invalid UTF-8 in names from clients is replaced.
std::string to_line(const Json& json);

// The start of a client's text, in quotes, for a message.
std::string in_quotes(std::string_view text);

}  // namespace varve::inline v0::http
