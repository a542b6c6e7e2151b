#include <varve/varve.hpp>

int main() {
  auto log = varve::Log::open(varve::make_memory_storage());
  return log && log->append({.value = varve::bytes("paid")}) ? 0 : 1;
}
