// Runs one sample of the manual, with values for the names that prelude.hpp declares.
#include "surroundings.hpp"

#include <cstdlib>
#include <exception>
#include <iostream>
#include <utility>

namespace {

// A sample's loop runs once, and then ends.
bool is_first_round = true;

}  // namespace

Running::operator bool() const { return std::exchange(is_first_round, false); }

int fail(std::string_view why) {
  std::cerr << why << '\n';
  std::_Exit(1);  // also from a handler, whose result nothing reads
}

void handle(const varve::RecordView& record) { std::cout << record.offset.value << '\n'; }

int main(int argc, char** argv) {
  try {
    if (argc != 2) return fail("usage: varve_doc_samples PAGE:LINE");
    events = {"created", "paid"};
    batch = {{.value = varve::bytes("created")}, {.value = varve::bytes("paid")}};
    return all_samples().at(argv[1])(argc, argv);
  } catch (const std::exception& error) {
    return fail(error.what());
  }
}
