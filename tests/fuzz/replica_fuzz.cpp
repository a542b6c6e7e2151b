// REPLICA: any bytes where its copies and the high watermark are. What opens says the same when it
// is opened again, keeps what is saved, and is refused without a change else.
//
// With the first byte odd the magic, the size and the check of each copy are made to fit: no model
// of rot, but of bugs in what wrote them.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "fuzz/fuzz.hpp"
#include "fuzz/guarded_storage.hpp"
#include "fuzz/log_image.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/manifest/replica_state.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve {
namespace {

using namespace detail;
using fuzz::Buffer;
using fuzz::must;

constexpr std::array<std::size_t, 2> copies_at{4096, 20480};
constexpr std::size_t copy_bytes = 16384;
constexpr std::size_t head_bytes = 32;
constexpr std::size_t file_bytes = copies_at[1] + copy_bytes;

void reseal(std::byte* copy) {
  std::copy_n(bytes("VRVEREPL").data(), 8, copy);
  const std::uint32_t size =
      load_le<std::uint32_t>(copy + 12) % std::uint32_t{copy_bytes - head_bytes + 1};
  store_le(copy + 12, size);
  store_le(copy + 24, checksum({copy + head_bytes, size}, checksum({copy, head_bytes - 8})));
}

void check(const Buffer& file) {
  fuzz::GuardedStorage storage;
  const std::string name(replica_name);
  write_files(storage, {{name, file}});
  Buffer state;
  {
    const auto opened = ReplicaState::open(storage);
    if (!opened) {
      must(opened.error() == Errc::corrupt || opened.error() == Errc::unsupported_format,
           "what does not open is corrupt or of another version");
      must(copy_files(storage).at(name) == file, "what does not open is left as it is");
      return;
    }
    const Bytes found = (*opened)->state();
    must(found.size() <= ReplicaLog::saved_bytes_max, "a state has the size that one may have");
    state.assign(found.begin(), found.end());
    const auto shown = load_le<std::uint64_t>(file.data());
    const bool checked =
        checksum(Bytes(file).first(16)) == load_le<std::uint64_t>(file.data() + 16) ||
        std::all_of(&file[8], &file[shown_bytes],
                    [](std::byte one) { return one == std::byte{0}; });
    must((*opened)->high_watermark() == (checked ? shown : 0),
         "the high watermark is what stands there, if it is sound");
    must(copy_files(storage).at(name).size() == file.size(), "opening changes no size");
  }
  // Twice: the other copy was repaired, and what is saved takes the place of both.
  for (const std::string_view next : {"saved", ""}) {
    const auto again = ReplicaState::open(storage);
    must(again.has_value(), "what opened opens again");
    must(std::equal(state.begin(), state.end(), (*again)->state().begin(), (*again)->state().end()),
         "and says the same");
    must((*again)->save(bytes(next)).has_value(), "what opened can be saved");
    state.assign(bytes(next).begin(), bytes(next).end());
  }
}

}  // namespace

std::map<std::string, Buffer> fuzz::seeds() {
  const auto storage = make_memory_storage();
  const auto made = ReplicaState::create(*storage).value();
  made->save(bytes("a state that somebody saved")).value();
  made->show_high_watermark(77);
  const Buffer file = copy_files(*storage).at(std::string(replica_name));
  constexpr std::uint16_t size = 64;
  std::map<std::string, Buffer> seeds;
  for (std::uint8_t mode = 0; mode < 3; ++mode) {
    Buffer& seed = seeds["seed-" + std::to_string(mode)];
    put_number(seed, mode);
    put_bytes(seed, Bytes(file).first(shown_bytes));
    for (const std::size_t at : copies_at) {
      put_number(seed, size);
      put_bytes(seed, Bytes(file).subspan(at, size));
    }
  }
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const auto mode = input.number<std::uint8_t>();
  Buffer file(file_bytes);
  const Bytes shown = input.take(shown_bytes);
  std::copy(shown.begin(), shown.end(), file.begin());
  for (const std::size_t at : copies_at) {
    const Bytes copy = input.take(std::min<std::size_t>(input.number<std::uint16_t>(), copy_bytes));
    std::copy(copy.begin(), copy.end(), file.begin() + static_cast<std::ptrdiff_t>(at));
    if (mode % 2 != 0) reseal(file.data() + at);
  }
  if (mode / 2 % 2 != 0) file.resize(file.size() - 1 - mode);  // cut short
  check(file);
  return 0;
}
