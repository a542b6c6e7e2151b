// TextFinder: finds one text in bytes, in time that is linear in their size.
#pragma once

#include <array>
#include <bitset>
#include <cstddef>
#include <string>
#include <string_view>

#include "varve/export.hpp"

namespace varve::inline v0::stream {

// For one thread at a time.
class VARVE_EXPORT TextFinder {
 public:
  // `ignore_case` applies to the letters whose two cases map to each other and have the same size
  // in UTF-8. On a system without the locale C.UTF-8, it applies to ASCII only.
  TextFinder(std::string_view wanted, bool ignore_case);

  // Makes skip() look for the bytes of the text that are rarest in `sample`. It only affects speed.
  void tune(std::string_view sample);

  // A position before which no occurrence begins, or data.size() if there is none at all.
  std::size_t skip(std::string_view data) const;

  bool is_in(std::string_view data);

  // The position of the first JSON escape that may stand for a character of the text, or
  // data.size(). Without one, replacing the escapes adds no occurrence.
  std::size_t skip_to_escape(std::string_view data) const;

  // Whether the text occurs once the JSON escapes are replaced. It may miss what is_in() finds.
  bool is_escaped_in(std::string_view data);

 private:
  std::size_t similar_bytes(const char* data) const;

  const bool ignore_case_;
  std::string wanted_;     // in lower case, if case is ignored
  std::string case_bits_;  // for each of its bytes, the bits that differ in upper case
  std::array<std::size_t, 3> anchors_{};  // the positions in it that are compared first
  std::bitset<256> bytes_;                // those of the text, in both cases
  std::string folded_;
  std::string unescaped_;
};

}  // namespace varve::inline v0::stream
