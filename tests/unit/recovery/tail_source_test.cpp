// What recovery reads of a log's last segment: from a cache wherever that cannot differ from the
// medium.
#include "varve/detail/recovery/tail_source.hpp"

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "support/log_tools.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace {

using detail::SegmentFile;
using detail::TailSource;

// A file that counts the bytes which are asked of its medium.
class MeteredFile final : public StorageFile {
 public:
  MeteredFile(std::unique_ptr<StorageFile> inner, std::uint64_t& from_medium)
      : inner_(std::move(inner)), from_medium_(from_medium) {}

  Result<std::uint64_t> size() const override { return inner_->size(); }
  Result<std::size_t> read_at(Position position, std::span<std::byte> out) const override {
    return inner_->read_at(position, out);
  }
  Result<std::size_t> read_medium(Position position, std::span<std::byte> out) const override {
    from_medium_ += out.size();
    return inner_->read_medium(position, out);
  }
  Result<std::size_t> read_cached(Position position, std::span<std::byte> out) const override {
    return inner_->read_cached(position, out);
  }
  Result<void> write_at(Position position, Bytes data) override {
    return inner_->write_at(position, data);
  }
  Result<void> allocate(std::uint64_t size) override { return inner_->allocate(size); }
  Result<void> resize(std::uint64_t size) override { return inner_->resize(size); }
  Result<void> sync() override { return inner_->sync(); }
  Result<std::unique_ptr<StorageMapping>> map(std::size_t size, MapMode mode) override {
    return inner_->map(size, mode);
  }

 private:
  std::unique_ptr<StorageFile> inner_;
  std::uint64_t& from_medium_;
};

Options one_segment() {
  Options options = small_log();
  options.segment_bytes = 1u << 20;
  return options;
}

// A log in one segment, whose writer does nothing any more, and never closes it.
struct Left {
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Log log = open_log(storage, one_segment());
  std::uint64_t from_medium = 0;
  std::shared_ptr<SegmentFile> segment{};
  std::uint64_t size = 0;

  // `durable`: how many appends of a thousand wait for the disk. The last sync fails, or not.
  Left(std::uint64_t seed, std::uint64_t appends, std::uint64_t durable, bool fails) {
    Random random(seed);
    for (std::uint64_t i = 0; i < appends; ++i) {
      const bool large = random.below(50) == 0;
      const std::string value(random.below(large ? 100'000 : 1'000),
                              random.below(5) == 0 ? '\0' : 'x');
      REQUIRE(append_text(log, value, {random.below(1000) < durable ? Ack::disk : Ack::os}));
    }
    REQUIRE(append_text(log, "for the last sync"));
    if (fails) storage->inject({.ops = {StorageOp::sync}});
    REQUIRE(log.sync().has_value() != fails);
    REQUIRE(log.segments().size() == 1);
    const auto manifest = detail::load_manifest(*storage).value();
    segment =
        SegmentFile::open(*storage, log.segments()[0].file, OpenMode::write, manifest->log, {})
            .value();
    // As opening does, and as the system may then say although the bytes are lost.
    REQUIRE(segment->file->sync());
    size = segment->file->size().value();
    segment->file = std::make_unique<MeteredFile>(std::move(segment->file), from_medium);
  }
};

TEST_CASE("tail source: whatever a failed sync left, it shows what the medium has",
          "[recovery][tail]") {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    Random random(seed);
    const Left left(seed, random.below(100), random.below(300), random.below(2) == 0);
    TailSource tail(*left.segment, left.size);
    detail::MediumSource medium(*left.segment->file, "medium", left.size);
    for (int i = 0; i < 300; ++i) {
      const Position at{random.below(left.size)};
      const std::uint64_t wanted = 1 + random.below(random.below(10) == 0 ? 300'000 : 5'000);
      const auto found = tail.at(at, wanted);
      const auto there = medium.at(at, wanted);
      REQUIRE(found);
      REQUIRE(there);
      const auto expected = static_cast<std::size_t>(std::min(wanted, left.size - at.value));
      REQUIRE(std::min(found->size(), there->size()) >= expected);
      CAPTURE(at.value, wanted);
      REQUIRE(std::memcmp(found->data(), there->data(), expected) == 0);
    }
  }
}

TEST_CASE("tail source: it asks the medium for what was not proven durable only",
          "[recovery][tail]") {
  const auto read_all = [](Left& left) {
    TailSource tail(*left.segment, left.size);
    for (std::uint64_t at = 0; at < left.size; at += 4096) REQUIRE(tail.at({at}, 4096));
    return left.from_medium;
  };
  Left durable(1, 400, 0, false);  // by its last sync
  CHECK(read_all(durable) <= 256u << 10);
  Left unknown(1, 400, 0, true);
  CHECK(read_all(unknown) > 512u << 10);
}

}  // namespace
}  // namespace varve::test
