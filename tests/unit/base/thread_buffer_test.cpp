#include "varve/detail/base/thread_buffer.hpp"

#include <cstddef>
#include <memory>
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

TEST_CASE("thread buffer: a thread that ends frees what it kept", "[thread-buffer]") {
  using Buffer = ThreadBuffer<std::vector<std::shared_ptr<int>>>;
  const auto shared = std::make_shared<int>();
  long owners = 0;
  std::thread([&] {
    Buffer()->push_back(shared);
    owners = shared.use_count();
  }).join();
  CHECK(owners == 2);
  CHECK(shared.use_count() == 1);
}

}  // namespace
}  // namespace varve::detail
