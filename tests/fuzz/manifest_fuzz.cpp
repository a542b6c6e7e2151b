// A copy of the manifest, or an old slot: any bytes. What decodes means the same when encoded again, and can be stored and
// loaded.
//
// With the first byte odd the counts, the size and the check are made to fit, so that what the
// entries say is what is tried. That is no model of rot, which the check stops, but of bugs in what
// wrote the manifest.
#include <cstdint>
#include <optional>
#include <vector>

#include "fuzz/fuzz.hpp"
#include "fuzz/log_image.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/manifest/manifest_file.hpp"
#include "varve/detail/manifest/segment_table.hpp"
#include "varve/memory_storage.hpp"

namespace varve {
namespace {

using namespace detail;
using fuzz::Buffer;
using fuzz::must;

// Field by field, so that what encoding leaves out shows.
bool same(const Manifest& a, const Manifest& b) {
  const auto fixed = [](const Manifest& m) {
    return std::tuple(m.log.low, m.log.high, m.generation, m.start_offset, m.next_segment_id,
                      m.clean, m.salvaging, m.next_offset, m.next_sequence, m.next_position,
                      m.append_time_ms, m.tail_free_epoch, m.expiry_pass_ms);
  };
  const auto all = [](const auto& x, const auto& y, const auto& key) {
    return std::equal(x.begin(), x.end(), y.begin(), y.end(),
                      [&](const auto& one, const auto& other) { return key(one) == key(other); });
  };
  return fixed(a) == fixed(b) && a.segments == b.segments && a.settings == b.settings &&
         all(a.epochs, b.epochs,
             [](const EpochStart& e) { return std::tuple(e.epoch, e.offset); }) &&
         all(a.dropped, b.dropped,
             [](const DroppedSegment& d) { return std::tuple(d.id, d.base_offset); });
}

void check(Bytes file) {
  // The other list in a log's directory: the names of its key markers.
  const std::string marker = std::string(key_marker_prefix).append(text(file));
  if (const auto key = parse_key_marker(marker))
    must(key_marker(*key) == marker && is_varve_name(marker), "a key has one marker");

  const auto decoded = decode_manifest(file);
  if (!decoded) {
    must(decoded.error() == Errc::corrupt || decoded.error() == Errc::unsupported_format,
         "a manifest that does not decode is corrupt or of another version");
    return;
  }
  for (const SegmentMeta& segment : decoded->segments) {
    must(segment.base_offset <= segment.end_offset && segment.end_offset <= offset_max.value,
         "a segment's offsets are in order");
    must(segment.is_compacted() || segment.id < decoded->next_segment_id,
         "a segment's id was handed out, or is that of a compacted one");
    (void)segment.info();
  }

  must(SegmentTable(decoded->segments).all() == decoded->segments,
       "a table of segments gives back what it was made of");

  const Buffer encoded = encode_manifest(*decoded);
  must(encoded.size() <= file.size() + manifest_path_at - manifest_fixed_bytes,
       "encoding takes the room that it took, but for the fields of later versions");
  const auto again = decode_manifest(encoded);
  must(again && same(*decoded, *again), "what decodes encodes to the same meaning");

  const auto storage = make_memory_storage();
  must(store_manifest(*storage, *decoded).has_value(), "what decodes can be stored");
  const auto loaded = load_manifest(*storage);
  must(loaded.has_value() && *loaded && same(*decoded, **loaded), "what was stored can be loaded");

  Manifest next = *decoded;
  next.generation = next.generation % 1000 + 1;
  must(commit_manifest(*storage, next).has_value(), "what decodes can be committed");
  const auto committed = load_manifest(*storage);
  must(committed.has_value() && *committed && same(next, **committed),
       "what was committed can be loaded");
}

// The same bytes as the second copy, or in a slot of release 0.6, beside a MANIFEST that is torn.
void check_stand_in(Bytes file) {
  const bool is_old = file.size() < manifest_fixed_bytes || version_of(file) < manifest_version;
  Buffer spare(2 * whole_pages(file.size()));
  const std::size_t slot = file.size() / 16 % 2;
  for (std::size_t at = 0; at < file.size(); ++at)
    spare[at + (at / manifest_page_bytes + slot) * manifest_page_bytes] = file[at];
  const auto storage = make_memory_storage();
  must(write_new_file(*storage, manifest_name, {}) &&
           (is_old ? write_new_file(*storage, manifest_spare_name, spare)
                   : write_new_file(*storage, manifest_second_name, file)),
       "files can be written");
  const auto decoded = decode_manifest(file);
  const auto loaded = load_manifest(*storage);
  must(!decoded || (loaded.has_value() && *loaded && same(*decoded, **loaded)),
       "a stand-in is read as the manifest that it holds");
  must(settle_manifest(*storage).has_value(), "any files can be settled");
}

}  // namespace

std::map<std::string, Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  for (const auto& [name, image] : example_images()) {
    for (const bool reseal : {false, true}) {
      Buffer& seed = seeds["seed-" + name + (reseal ? "-resealed" : "")];
      put_number(seed, static_cast<std::uint8_t>(reseal));
      put_bytes(seed, image.manifest);
    }
  }
  Manifest with_settings;
  with_settings.settings.retention_bytes = 1u << 20;
  with_settings.settings.compaction.emplace().min_dirty_ratio = 0.5;
  Buffer& seed = seeds["seed-settings-resealed"];
  put_number(seed, std::uint8_t{1});
  put_bytes(seed, encode_manifest(with_settings));
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const bool reseal = input.number<std::uint8_t>() % 2 != 0;
  const Bytes rest = input.rest();
  Buffer file(rest.begin(), rest.end());
  if (reseal) fuzz::reseal_manifest(file);
  file.shrink_to_fit();
  check(file);
  check_stand_in(file);
  return 0;
}
