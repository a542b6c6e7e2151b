// JsonParser: checks JSON text and finds its values. Numbers stay text, so they keep every digit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "varve/result.hpp"

namespace varve::inline v0::json_form {

// A value in a parser's storage, where the items of an array or object follow it. Do not copy it.
struct JsonValue {
  enum class Kind : std::uint8_t { null, boolean, number, string, array, object, document };

  class Iterator {
   public:
    explicit Iterator(const JsonValue* at) : at_(at) {}
    const JsonValue& operator*() const { return *at_; }
    void operator++() { at_ += at_->descendants + 1; }
    bool operator==(const Iterator&) const = default;

   private:
    const JsonValue* at_;
  };

  // The fields of an object or the elements of an array. A document has none, unless it is an
  // object whose only field is neither an array nor an object.
  Iterator begin() const { return Iterator(this + 1); }
  Iterator end() const { return Iterator(this + 1 + descendants); }

  // The field of that name, or null.
  const JsonValue* find(std::string_view field) const;

  // The number, if it has no fraction or exponent and is in range.
  std::optional<std::int64_t> integer() const;

  // Appends one line without optional white space or escapes. Numbers and the order of fields are
  // unchanged.
  void write_compact(std::string& out) const;

  Kind kind = Kind::null;
  std::uint32_t descendants = 0;
  std::string_view name{};  // in an object
  // The characters of a string, a literal or a number. The compact form of a document.
  std::string_view text{};
};

struct JsonLimits {
  std::size_t depth = 32;  // of arrays and objects
  std::size_t values = 80'064;
  // If positive, an array or object in the outermost fields "key" and "value" is a document: it stays
  // text and may repeat fields, and this depth is its only limit.
  std::size_t document_depth = 0;
};

// Reuses its memory, which is a few times the size of the longest text. Not thread-safe.
class JsonParser {
 public:
  JsonParser();
  JsonParser(const JsonParser&) = delete;
  JsonParser& operator=(const JsonParser&) = delete;
  ~JsonParser();

  // Parses one value without repeated fields, after an optional byte order mark. The result is
  // valid until the next call. Fails with Errc::invalid_argument.
  Result<const JsonValue*> parse(std::string_view text, const JsonLimits& limits = {});

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

bool is_utf8(std::string_view text) noexcept;

// The start of a field's name in quotes, for messages.
std::string quoted_name(std::string_view name);

}  // namespace varve::inline v0::json_form
