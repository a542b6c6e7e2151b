// Relocation: translates between the addresses in logs and those at which nodes run today.
#pragma once

#include <cerrno>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>

namespace varve::inline v0::raft {

// What a call fails with if the peer refuses it for having another Relocation.
inline std::error_code other_site_code() { return {EREMCHG, std::generic_category()}; }

// Replicas compare their entries, so member lists cannot be rewritten when a cluster moves. This is
// a permutation of all addresses: a node that later joins at a vacated one collides with no member.
class Relocation {
 public:
  using Pairs = std::map<std::string, std::string, std::less<>>;

  // Moves each key to its value. Nullopt if two have the same value.
  static std::optional<Relocation> of(const Pairs& moves) {
    Pairs back;
    for (const auto& [from, to] : moves)
      if (!back.emplace(to, from).second) return std::nullopt;
    Relocation all;
    for (const auto& [from, to] : moves) {
      all.add(from, to);
      if (moves.contains(to)) continue;
      // Closes the chain that ends here into a cycle.
      std::string vacated = from;
      while (back.contains(vacated)) vacated = back.at(vacated);
      all.add(to, vacated);
    }
    return all;
  }

  Relocation followed_by(const Relocation& next) const {
    Relocation both;
    for (const Pairs* moved : {&current_, &next.current_})
      for (const auto& one : *moved) both.add(one.first, next.current(current(one.first)));
    return both;
  }

  // Both may return their argument.
  const std::string& current(const std::string& address) const { return map(current_, address); }
  const std::string& stored(const std::string& address) const { return map(stored_, address); }

  bool empty() const noexcept { return current_.empty(); }
  const Pairs& pairs() const noexcept { return current_; }  // from stored to current

  // What nodes compare when they connect: FNV-1a of the pairs, or 0 without any.
  std::uint64_t site() const noexcept {
    std::uint64_t hash = 0xCBF29CE484222325;
    const auto mix = [&hash](const std::string& address) {
      for (const char byte : std::string_view(address.c_str(), address.size() + 1))
        hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001B3;
    };
    for (const auto& [from, to] : current_) {
      mix(from);
      mix(to);
    }
    return empty() ? 0 : hash | 1;
  }

 private:
  static const std::string& map(const Pairs& by, const std::string& address) {
    const auto found = by.find(address);
    return found == by.end() ? address : found->second;
  }
  void add(const std::string& from, const std::string& to) {
    if (from == to) return;
    current_[from] = to;
    stored_[to] = from;
  }

  Pairs current_;
  Pairs stored_;
};

}  // namespace varve::inline v0::raft
