#include "cluster_sim/custody.hpp"

#include "varve/detail/store/encrypted_body.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::cluster_sim {
namespace {

// The records of a segment object, or those below a start marker.
std::set<RecordId> excuse_object(Ledger& ledger, const std::string& key) {
  const std::string file = fs::path(key).filename();
  for (PartitionId id = 0; id < ledger.partitions().size(); ++id) {
    if (!key.starts_with("partitions/" + ledger.partitions()[id].name() + ".")) continue;
    const auto second_number = [&] { return std::stoll(file.substr(file.find('_') + 1)); };
    if (file.starts_with("start_")) return ledger.excuse(id, 0, second_number());
    if (file.ends_with(".segment")) return ledger.excuse(id, std::stoll(file), second_number());
  }
  return {};
}

void note_endangered(World& world, const Node& node, const std::set<RecordId>& lost) {
  Options options{.access = Access::read_only, .background = Background::manual};
  options.codecs = {stream::batch_codec()};
  options.cipher = cipher_with_all_keys();
  for (PartitionId partition = 0; partition < world.ledger.partitions().size(); ++partition) {
    const auto log = Log::open(world.folder_of(node.disk.root(), partition), options);
    if (!log) continue;
    Reader reader = log->reader(log->start_offset());
    for (const RecordView& record : reader) {
      for (const RecordId id : records_in(text(record.value.value_or(Bytes())))) {
        if (!lost.contains(id) || !world.ledger.is_owed(id)) continue;
        if (world.endangered.insert(id).second) count("check.endangered");
      }
    }
  }
}

void require_present(const World& world, const std::set<RecordId>& records) {
  if (records.empty()) return;
  std::set<RecordId> present = archived_records(world);
  for (const Node& node : world.nodes) {
    for (const auto& file : fs::recursive_directory_iterator(node.disk.root())) {
      const std::string folder = file.path().parent_path().filename();
      if (file.is_regular_file() && (!folder.starts_with('_') || folder.starts_with("_kept") ||
                                     folder.starts_with("_retired")))
        present.merge(records_stored_in(simos::contents_of(file.path())));
    }
  }
  for (const RecordId id : records)
    if (!present.contains(id) && world.ledger.is_owed(id))
      violate("the last copy of a record is never deleted", world.ledger.describe(id));
}

}  // namespace

std::set<RecordId> records_stored_in(std::string_view file) {
  static const auto cipher = cipher_with_all_keys();
  constexpr std::string_view magic = "VF\1";
  constexpr std::size_t magic_at = 4;
  std::set<RecordId> found = records_in(file);
  std::vector<std::byte> plain;
  for (std::size_t at = magic_at; (at = file.find(magic, at)) != std::string_view::npos; ++at) {
    const Bytes rest = bytes(file.substr(at - magic_at));
    if (rest.size() < detail::frame_header_bytes) break;
    detail::Frame frame;
    frame.header.flags = static_cast<std::uint8_t>(rest[7]);
    const std::size_t size = detail::load_le<std::uint32_t>(rest.data() + 8);
    if (!frame.header.is_compressed() || size < detail::compressed_prefix_bytes ||
        size > rest.size() - detail::frame_header_bytes)
      continue;
    frame.body = rest.subspan(detail::frame_header_bytes, size);
    const auto decrypted = detail::decrypt_frame(frame, "", {}, cipher.get(), plain);
    if (!decrypted) continue;
    const Bytes body = decrypted->body;
    std::vector<std::byte> native(detail::load_le<std::uint32_t>(body.data() + 4));
    const bool is_batch = body[0] == static_cast<std::byte>(stream::batch_codec_id) &&
                          stream::batch_codec()
                              ->decompress(body.subspan(detail::compressed_prefix_bytes), native)
                              .has_value();
    found.merge(records_in(text(is_batch ? Bytes(native) : body)));
  }
  return found;
}

std::set<RecordId> archived_records(const World& world) {
  std::set<RecordId> found;
  for (const auto& object : world.store->objects)
    found.merge(records_stored_in(object.second.bytes));
  return found;
}

void check_custody(World& world) { require_present(world, world.endangered); }

void check_prune(World& world, const std::set<RecordId>& archived) {
  std::set<RecordId> readable = archived;
  std::erase_if(readable, [&](RecordId id) { return !world.ledger.must_be_readable(id); });
  require_present(world, readable);
}

void note_restored_archive(World& world) {
  std::set<RecordId> lost;
  for (const std::string& key : world.store->erased) lost.merge(excuse_object(world.ledger, key));
  for (const auto& object : world.store->objects)
    if (!object.first.ends_with(".segment")) lost.merge(excuse_object(world.ledger, object.first));
  world.endangered.clear();
  if (!world.features.archive_faults) return;
  for (const Node& node : world.nodes) note_endangered(world, node, lost);
}

bool lose_objects(World& world, Node& node) {
  const auto cut = world.store->cut_since.find(node.host.id);
  if (cut == world.store->cut_since.end()) return false;
  check_custody(world);
  std::vector<std::string> keys;
  for (const auto& [key, object] : world.store->objects)
    if (key.ends_with(".segment") && object.stored_at > cut->second + 1s) keys.push_back(key);
  std::set<RecordId> lost;
  for (const std::string& key : keys) {
    note(Detail::events, "lose " + key);
    world.store->erase(key);
    lost.merge(excuse_object(world.ledger, key));
  }
  world.endangered.clear();
  note_endangered(world, node, lost);
  return !keys.empty();
}

}  // namespace varve::cluster_sim
