// Compares encodings with a file in golden/, which has a name and hexadecimal bytes on each line.
#pragma once

#include <fstream>
#include <iterator>
#include <map>
#include <string>

#include <fmt/format.h>

#include "support/catch.hpp"
#include "support/paths.hpp"
#include "varve/cluster/options.hpp"

namespace varve::cluster {

using Samples = std::map<std::string, std::string>;

inline void check_golden(const Samples& samples, const char* name) {
  std::string lines;
  for (const auto& [key, value] : samples) {
    lines += key + " ";
    for (const char byte : value) lines += fmt::format("{:02x}", static_cast<unsigned char>(byte));
    lines += "\n";
  }
  std::ifstream file(test::tests_dir / "cluster/golden" / name);
  CHECK(lines == std::string(std::istreambuf_iterator<char>(file), {}));
}

}  // namespace varve::cluster
