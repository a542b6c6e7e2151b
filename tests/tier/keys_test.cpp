// An archive knows its encryption keys.
#include "archive_rig.hpp"
#include "support/temp_dir.hpp"
#include "support/toy_cipher.hpp"

namespace varve::test {
namespace {

using ArchivedKeys = std::vector<CipherKeyName>;

// Pushes a new log that begins at the archive's end.
Result<tier::PushReport> continue_with_keys(const ArchiveRig& rig, const ToyKeys& keys,
                                            bool names_keys = true) {
  Options options = tiny_segments();
  options.cipher = toy_cipher(keys, names_keys);
  tier::Archive archive = rig.open({.cipher = options.cipher});
  options.first_offset = archive.offsets().end;
  Log log = Log::open(make_memory_storage(), options).value();
  append_archived(log, 5);
  log.roll().value();
  return archive.push(log);
}

TEST_CASE("archive: a log with other keys or none is refused", "[tier][keys]") {
  const ArchiveRig rig;
  REQUIRE(continue_with_keys(rig, {11}));
  const auto objects = rig.store->list("", {}).value();
  CHECK(std::ranges::count(objects, "key_v1_1_00000001", &tier::ObjectInfo::key) == 1);
  for (const ToyKeys& keys : {ToyKeys{}, ToyKeys{12}, ToyKeys{21}})
    CHECK(error_of(continue_with_keys(rig, keys)) == Errc::unsupported_format);
  CHECK(rig.store->list("", {}).value() == objects);

  REQUIRE(continue_with_keys(rig, {21, 11}));
  const tier::Archive archive = rig.open();
  CHECK(archive.key_names() == ArchivedKeys{{1, 1}, {2, 1}});
  CHECK(archive.select(0).value().key_names() == archive.key_names());
  const TempDir restored;
  REQUIRE(archive.restore(restored.path()));
  CHECK(Log::open(restored.path(), tiny_segments()).value().key_names().value() ==
        archive.key_names());
}

TEST_CASE("archive: continuing needs the newest key, with or without markers", "[tier][keys]") {
  const ArchiveRig rig;
  const bool names_keys = GENERATE(false, true);
  REQUIRE(continue_with_keys(rig, {11}, names_keys));
  REQUIRE(continue_with_keys(rig, {21, 11}, names_keys));
  for (const ToyKeys& keys : {ToyKeys{}, ToyKeys{11}, ToyKeys{22, 11}})
    CHECK(error_of(rig.open({.cipher = toy_cipher(keys)}).check_keys()) ==
          Errc::unsupported_format);
  CHECK(rig.open({.cipher = toy_cipher({21})}).check_keys());
}

TEST_CASE("archive: no segment is uploaded before its key is listed", "[tier][keys]") {
  const ArchiveRig rig;
  rig.store->before([](std::string_view, std::string_view key) {
    return key.starts_with("key_") ? Errc::timed_out : Result<void>();
  });
  CHECK(error_of(continue_with_keys(rig, {11})) == Errc::timed_out);
  CHECK(rig.open().segments().empty());
}

}  // namespace
}  // namespace varve::test
