#include "varve/detail/base/thread_buffer.hpp"

#include <cstddef>
#include <thread>
#include <vector>

#include "support/catch.hpp"

namespace varve::detail {
namespace {

TEST_CASE("thread buffer: one taken while another is in use does not count for ever",
          "[thread-buffer]") {
  struct Cell {  // so that nobody else's buffers count
    std::byte byte;
  };
  using Buffer = ThreadBuffer<std::vector<Cell>>;
  constexpr std::size_t size = 4u << 20;
  for (int i = 0; i < 40; ++i) {  // all threads together keep 64 MiB
    Buffer outer;
    outer->reserve(size);
    Buffer inner;
    inner->reserve(size);
  }
  std::size_t kept = 0;
  std::thread another([&] {
    Buffer()->reserve(size);
    kept = Buffer()->capacity();
  });
  another.join();
  CHECK(kept >= size);
}

}  // namespace
}  // namespace varve::detail
