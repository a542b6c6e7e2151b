#include "stream/search/text_finder.hpp"

#include <algorithm>
#include <bit>
#include <clocale>
#include <cstdint>
#include <cstring>
#include <cwctype>
#include <numeric>
#include <vector>

#include "common/utf8.hpp"
#include "stream/search/json_escapes.hpp"

namespace varve::inline v0::stream {
namespace {

// The compiler maps this to SSE2 or NEON.
using Lanes [[gnu::vector_size(16)]] = char;

[[gnu::always_inline]] inline Lanes load_lanes(const char* from) {
  Lanes lanes;
  std::memcpy(&lanes, from, sizeof lanes);
  return lanes;
}

std::wint_t paired_letter(std::wint_t letter, bool upper) {
  static const auto unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (unicode == nullptr) return letter;
  const std::wint_t other = upper ? ::towupper_l(letter, unicode) : ::towlower_l(letter, unicode);
  const std::wint_t back = upper ? ::towlower_l(other, unicode) : ::towupper_l(other, unicode);
  return back == letter ? other : letter;
}

// Bytes that are not valid UTF-8 stay as they are, and so does a letter whose pair has another size.
void change_case(std::string& data, bool upper) {
  const char first = upper ? 'a' : 'A';
  const char* const end = data.data() + data.size();
  for (char* at = data.data(); at != end; ++at) {
    if (*at >= first && *at < first + 26) *at = static_cast<char>(*at ^ 0x20);
    const int size = std::countl_one(static_cast<unsigned char>(*at));
    if (size < 2 || size > end - at || !varve_utf8::is_valid(at, at + size)) continue;
    const auto letter = paired_letter(varve_utf8::unchecked::peek_next(at), upper);
    std::array<char, 4> pair{};
    if (varve_utf8::unchecked::append(letter, pair.data()) == pair.data() + size)
      std::copy_n(pair.data(), size, at);
  }
}

}  // namespace

TextFinder::TextFinder(std::string_view wanted, bool ignore_case)
    : ignore_case_(ignore_case), wanted_(wanted), case_bits_(wanted) {
  if (ignore_case) {
    change_case(wanted_, false);
    change_case(case_bits_, true);
  }
  for (const char one : wanted_ + case_bits_) bytes_.set(static_cast<unsigned char>(one));
  for (std::size_t i = 0; i < wanted_.size(); ++i)
    case_bits_[i] = static_cast<char>(case_bits_[i] ^ wanted_[i]);
}

void TextFinder::tune(std::string_view sample) {
  if (wanted_.empty()) return;
  std::array<std::uint32_t, 256> counts{};
  for (const char one : sample.substr(0, 4096)) ++counts[static_cast<unsigned char>(one)];
  std::vector<std::size_t> order(wanted_.size());
  std::iota(order.begin(), order.end(), std::size_t{0});
  std::ranges::sort(order, {}, [&](std::size_t at) {
    return std::max(counts[static_cast<unsigned char>(wanted_[at])],
                    counts[static_cast<unsigned char>(wanted_[at] ^ case_bits_[at])]);
  });
  for (std::size_t i = 0; i < anchors_.size(); ++i) anchors_[i] = order[i % order.size()];
}

std::size_t TextFinder::similar_bytes(const char* data) const {
  std::size_t same = 0;
  while (same < wanted_.size() && ((data[same] ^ wanted_[same]) & ~case_bits_[same]) == 0) ++same;
  return same;
}

std::size_t TextFinder::skip(std::string_view data) const {
  if (wanted_.empty()) return 0;
  if (data.size() < wanted_.size()) return data.size();
  const std::size_t end = data.size() - wanted_.size() + 1;
  // Repetitive data would take quadratic time here, so it is left to is_in().
  std::size_t compared = 0;
  const auto stops_at = [&](std::size_t position) {
    const std::size_t same = similar_bytes(data.data() + position);
    compared += same;
    return same == wanted_.size() || compared > 2 * position + 64;
  };
  const auto probe_for = [&](std::size_t anchor) {
    const Lanes ignored = Lanes{} | case_bits_[anchor];
    const Lanes expected = ignored | wanted_[anchor];
    return [ignored, expected, from = data.data() + anchor](std::size_t position) {
      return (load_lanes(from + position) | ignored) == expected;
    };
  };
  const auto first = probe_for(anchors_[0]);
  const auto second = probe_for(anchors_[1]);
  const auto third = probe_for(anchors_[2]);
  std::size_t at = 0;
  for (; at + sizeof(Lanes) <= end; at += sizeof(Lanes)) {
    const auto hits = first(at) & second(at) & third(at);
    std::uint64_t halves[2];
    std::memcpy(halves, &hits, sizeof halves);
    if ((halves[0] | halves[1]) == 0) [[likely]]
      continue;
    for (std::size_t lane = 0; lane < sizeof(Lanes); ++lane)
      if (hits[lane] != 0 && stops_at(at + lane)) return at + lane;
  }
  for (; at < end; ++at)
    if (stops_at(at)) return at;
  return data.size();
}

bool TextFinder::is_in(std::string_view data) {
  data.remove_prefix(skip(data));
  if (data.size() < wanted_.size()) return false;
  if (data.starts_with(wanted_)) return true;
  if (ignore_case_) {
    change_case(folded_.assign(data), false);
    data = folded_;
  }
  return ::memmem(data.data(), data.size(), wanted_.data(), wanted_.size()) != nullptr;
}

// `data` may begin anywhere, so each backslash counts, also one that is itself escaped.
std::size_t TextFinder::skip_to_escape(std::string_view data) const {
  const auto is_wanted = [&](char one) { return bytes_[static_cast<unsigned char>(one)]; };
  for (auto at = data.find('\\'); at != std::string_view::npos; at = data.find('\\', at + 1)) {
    const auto escape = read_json_escape(data.substr(at));
    if (escape && std::ranges::any_of(escape->character(), is_wanted)) return at;
  }
  return data.size();
}

bool TextFinder::is_escaped_in(std::string_view data) {
  if (skip_to_escape(data) == data.size()) return false;
  replace_json_escapes(data, unescaped_);
  return is_in(unescaped_);
}

}  // namespace varve::inline v0::stream
