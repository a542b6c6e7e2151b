// The three layers below Log, each used alone: Store, Index and Segment.
//
// They are in varve::detail, so their interfaces may change between releases. Use them to learn how
// a log works or to write a tool. Log adds locking, flushing, rolling, recovery and retention.
#include <cstddef>
#include <cstdint>
#include <exception>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include <varve/detail/index/index.hpp>
#include <varve/detail/segment/segment.hpp>
#include <varve/detail/segment/segment_writer.hpp>
#include <varve/detail/store/store.hpp>
#include <varve/memory_storage.hpp>

namespace {

using namespace varve;
using namespace varve::detail;

constexpr std::uint64_t salt = 42;  // seeds the checksums; a log draws one for each segment

// Store: checksummed frames at byte positions. It works on any zeroed memory.
void use_store() {
  std::vector<std::byte> memory(4096);
  Store store(memory.data(), salt, Position{0});
  store.write({}, bytes("first frame"), /*count=*/1, sync_lag_unknown);
  const Position second = store.position();
  store.write({}, bytes("second frame"), /*count=*/1, sync_lag_unknown);
  std::cout << "store: position " << second.value << " holds '"
            << text(store.frames().read(second).value().body) << "'\n";

  memory[second.value + frame_header_bytes] ^= std::byte{1};
  std::cout << "store: after a bit flip, " << store.frames().read(second).value().what << '\n';
}

// Index: a sparse map from offsets and timestamps to positions.
void use_index() {
  const auto entries = std::make_shared<GrowingIndex>(/*interval_bytes=*/4096);
  for (std::uint64_t frame = 0; frame < 100; ++frame)
    entries->add({.offset = 10 * frame, .position = 1024 * frame});
  const Index index(entries);
  const IndexEntry entry = index.find(Offset{555}).value();
  std::cout << "index: " << index.size() << " entries; search for offset 555 from position "
            << entry.position << " (offset " << entry.offset << ")\n";
}

// SegmentWriter, the append side of a segment: a Store and an Index over one file.
SegmentMeta write_segment(StorageBackend& storage, LogId log, Offset base) {
  const SegmentHeader header{.log = log, .id = 1, .salt = salt, .capacity = 1u << 20};
  const auto writer = SegmentWriter::prepare(storage, header, /*index_interval=*/1024).value();
  storage.rename(spare_name, segment_name(base)).value();
  const auto next_frame = [&] {
    return FrameFields{writer->next_offset(), writer->next_sequence()};
  };
  writer->begin({.base_offset = base.value}, {}, sync_lag_unknown);
  writer->reserve(1);
  for (int i = 0; i < 100; ++i) {  // a frame for each record
    const std::string value = "record " + std::to_string(i);
    const Record record{.value = bytes(value)};
    const RecordSize size = measure(record);
    writer->open_frame(next_frame(), sync_lag_unknown);
    writer->append({&record, 1}, {&size, 1}, size.total, /*now_ms=*/0);
    writer->seal_frame(sync_lag_unknown);
  }
  writer->end(next_frame(), sync_lag_unknown);
  writer->shared_file()->file->sync().value();
  return writer->meta(/*sealed=*/true);
}

// Segment: finds an offset with its Index, then verifies frames from there. Returns whether it did.
bool use_segment() {
  const auto storage = make_memory_storage();
  const LogId log{1, 2};
  const SegmentMeta meta = write_segment(*storage, log, Offset{500});

  // No index file was written, so open() rebuilds the index from the frames.
  const Segment segment = Segment::open(*storage, meta, log, /*index_interval=*/1024).value();
  const Offset wanted{577};
  const SegmentFrames frames = segment.frames();
  Frame frame = frames.read({segment.find(wanted).value().position}).value();
  while (frame.good() && frame.end_offset() <= wanted.value)
    frame = frames.read(frame.end()).value();

  Bytes body = frame.body;
  RecordView record;
  if (!frame.good() || !decode_record(body, frame.header.append_time_ms, record)) return false;
  std::cout << "segment: offset " << wanted.value << " is '" << text(record.value.value()) << "'\n";
  return true;
}

}  // namespace

int main() try {
  use_store();
  use_index();
  return use_segment() ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
