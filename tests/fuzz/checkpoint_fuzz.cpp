// A checkpoint file, and the head of a part of an image: any bytes. A file whose blocks verify has
// as much state as it says.
//
// With the first byte odd the checksums of both heads are made to fit.
#include <cstdint>
#include <string>

#include "fuzz/fuzz.hpp"
#include "replica/image_format.hpp"
#include "support/storage_files.hpp"
#include "varve/detail/checkpoint/checkpoint_file.hpp"
#include "varve/detail/checkpoint/checkpoint_output.hpp"
#include "varve/memory_storage.hpp"

namespace varve {
namespace {

using namespace detail;
using fuzz::Buffer;
using fuzz::must;

Buffer resealed(Buffer bytes, std::size_t head_bytes) {
  if (bytes.size() >= head_bytes)
    store_le(bytes.data() + head_bytes - 8, checksum(Bytes(bytes).first(head_bytes - 8)));
  return bytes;
}

void must_be_refusal(const Error& error) {
  must(error == Errc::corrupt || error == Errc::unsupported_format,
       "what does not parse is corrupt or of another version");
}

void check_file(Bytes content) {
  const auto header = parse_checkpoint_header(content, "checkpoint");
  if (!header) return must_be_refusal(header.error());
  const std::string name = checkpoint_name({{header->offset}, header->id});
  const auto storage = make_memory_storage();
  test::write_file(*storage, name, content);
  auto file = CheckpointFile::open_unlisted(*storage, name);
  if (!file) return must_be_refusal(file.error());
  std::uint64_t state_bytes = 0;
  for (std::uint64_t block = 0; block < file->block_count(); ++block) {
    const auto data = file->read_block(block);
    if (!data) return must_be_refusal(data.error());
    state_bytes += data->size();
  }
  must(state_bytes == file->meta().bytes, "the blocks hold the whole state");
}

void check_part(Bytes part) {
  const auto head = parse_image_head(part);
  if (!head) return must_be_refusal(head.error());
  if (const auto& place = head->checkpoint)
    must(place->position + part.size() - image_head_bytes <= place->info.bytes,
         "a part lies within its state");
}

}  // namespace

std::map<std::string, Buffer> fuzz::seeds() {
  const Bytes state = bytes("a state of three blocks");
  const auto storage = make_memory_storage();
  CheckpointOutput output(*storage, {.id = 7, .offset = 900, .block_bytes = 8});
  must(output.write(state) && output.finish(), "a checkpoint can be written");
  ImagePartBuilder part;
  part.add_state(state);
  std::map<std::string, Buffer> seeds{{"seed-file", {std::byte{1}}}, {"seed-part", {std::byte{1}}}};
  put_bytes(seeds["seed-file"], test::copy_files(*storage).at(output.meta().name()));
  put_bytes(seeds["seed-part"], std::move(part).finish(CheckpointPart{output.meta().info(), 0}));
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const bool reseal = input.number<std::uint8_t>() % 2 != 0;
  const Bytes rest = input.rest();
  const Buffer content(rest.begin(), rest.end());
  check_file(reseal ? resealed(content, checkpoint_header_bytes) : content);
  check_part(reseal ? resealed(content, image_head_bytes) : content);
  return 0;
}
