// The usual forms of text and bytes in C++.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace varve::test {

template <class Container>
Container copy_as(const std::string& content) {
  const auto* const first = reinterpret_cast<const typename Container::value_type*>(content.data());
  return Container(first, first + content.size());
}

// Returns use(make), where make(string) gives the string in that form, or a view of it.
template <class Use>
auto with_form(std::string_view form, const Use& use) {
  if (form == "string_view") return use(copy_as<std::string_view>);
  if (form == "c_string") return use(+[](const std::string& content) { return content.c_str(); });
  if (form == "u8string") return use(copy_as<std::u8string>);
  if (form == "Bytes") return use(copy_as<std::span<const std::byte>>);
  if (form == "span_of_uint8") return use(copy_as<std::span<const std::uint8_t>>);
  if (form == "vector_of_byte") return use(copy_as<std::vector<std::byte>>);
  if (form == "vector_of_char") return use(copy_as<std::vector<char>>);
  if (form == "vector_of_uint8") return use(copy_as<std::vector<std::uint8_t>>);
  return use(copy_as<std::string>);
}

}  // namespace varve::test
