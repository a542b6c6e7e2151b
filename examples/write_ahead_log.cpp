// A table in memory that survives crashes; see docs/log/write-ahead-log.md.
#include <exception>
#include <iostream>
#include <map>
#include <sstream>
#include <string>

#include <varve/varve.hpp>

int main(int argc, char** argv) try {
  std::map<std::string, std::string> table;
  const auto apply = [&](const varve::RecordView& record) {
    table[std::string(varve::text(record.key.value()))] = varve::text(record.value.value());
    return true;
  };
  const auto save = [&](varve::CheckpointWriter& out) {
    std::ostringstream words;
    for (const auto& [key, value] : table) words << key << ' ' << value << ' ';
    return out.write(varve::bytes(words.str()));
  };
  const auto restore = [&](varve::CheckpointReader& in) {
    std::istringstream words(in.read_all().value());
    table.clear();
    for (std::string key; words >> key;) words >> table[key];
    return varve::Result<void>();
  };

  const char* const path = argc > 1 ? argv[1] : "table";
  auto log = varve::Log::open(path).value();
  varve::replay_now(log, restore, apply).value();
  for (std::string key, value; std::cin >> key >> value;) {
    if (varve::checkpoint_due(log)) log.checkpoint(log.end_offset(), save).value();
    log.append({.key = varve::bytes(key), .value = varve::bytes(value)}).value();
    table[key] = value;
    std::cout << "stored " << key << std::endl;
  }
  for (const auto& [key, value] : table) std::cout << key << '=' << value << '\n';
  return 0;
} catch (const std::exception& error) {
  std::cerr << "write_ahead_log: " << error.what() << '\n';
  return 1;
}
