// A durable map on a compacted log. See docs/log/map.md.
//
//   durable_map [DIRECTORY] < COMMANDS
//
// Each line is `put KEY VALUE`, `erase KEY`, `get KEY`, `count KEY` or `list`.
#include <cstdint>
#include <exception>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <string>

#include <varve/varve.hpp>

int main(int argc, char** argv) try {
  const varve::Options options{.compaction = varve::Compaction{}};
  auto log = varve::Log::open(argc > 1 ? argv[1] : "map", options).value();
  varve::KeyIndex index(log);
  for (std::string line; std::getline(std::cin, line); std::cout.flush()) {
    std::string command;
    std::string key;
    std::string value;
    std::istringstream words(line);
    std::getline(words >> command >> key >> std::ws, value);
    if (command == "put") {
      log.append(key, value).value();
    } else if (command == "erase") {
      log.append({.key = key}).value();
    } else if (command == "get") {
      const auto record = index.find(key).value();
      std::cout << (record ? record->value.value() : "absent") << '\n';
    } else if (command == "count") {
      std::int64_t count = 0;
      const auto add_one = [&](const auto& latest, varve::Batch& batch) {
        count = (latest ? std::stoll(latest->value.value()) : 0) + 1;
        batch.add(key, std::to_string(count));
      };
      index.update(key, add_one).value();
      std::cout << count << '\n';
    } else if (command == "list") {
      for (auto listing = index.records().value(); const auto record = listing.next().value();)
        std::cout << record->key.value() << '=' << record->value.value() << '\n';
    } else {
      throw std::invalid_argument("expected put, erase, get, count or list, not: " + line);
    }
  }
  log.close().value();
  return 0;
} catch (const std::exception& error) {
  std::cerr << "durable_map: " << error.what() << '\n';
  return 1;
}
