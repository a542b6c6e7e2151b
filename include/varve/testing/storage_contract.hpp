// What every StorageBackend does, as one suite to run on any of them:
//
//   TEST_CASE("storage: mine keeps the contract", "[storage]") {
//     varve::testing::check_storage_contract([] { return make_my_storage(); });
//   }
//
// The function returns a fresh, empty storage as shared_ptr<StorageBackend>, and is called once for
// each section. What one storage keeps, the next must not find. A failure names its rule, which
// docs/reference/storage-contract.md states in full.
//
// Needs Catch2 2 or 3, which the test program links itself.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <type_traits>
#include <vector>

#if __has_include(<catch2/catch_test_macros.hpp>)
#include <catch2/catch_test_macros.hpp>
#elif __has_include(<catch2/catch.hpp>)
#include <catch2/catch.hpp>
#else
#error "varve's storage contract needs Catch2 2 or 3 (Debian: catch2)"
#endif

#include "varve/memory_storage.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::testing {
namespace detail {

inline constexpr std::size_t storage_page_bytes = 4096;

// The text at `position`, at most `size` bytes of it.
inline std::string read_text(const StorageFile& file, std::uint64_t position, std::size_t size) {
  std::string out(size, '?');
  const auto got = file.read_at({position}, std::as_writable_bytes(std::span(out)));
  REQUIRE(got);
  REQUIRE(*got <= size);
  out.resize(*got);
  return out;
}

inline void write_text(StorageFile& file, std::uint64_t position, std::string_view text) {
  REQUIRE(file.write_at({position}, bytes(text)));
}

inline std::unique_ptr<StorageFile> open_file(StorageBackend& storage, std::string_view name,
                                              OpenMode mode) {
  auto file = storage.open(name, mode);
  INFO((file ? std::string() : file.error().message()));
  REQUIRE(file);
  return *std::move(file);
}

// Makes a file that holds `text`.
inline std::unique_ptr<StorageFile> make_file(StorageBackend& storage, std::string_view name,
                                              std::string_view text) {
  auto file = open_file(storage, name, OpenMode::create);
  write_text(*file, 0, text);
  return file;
}

inline std::uint64_t size_of(const StorageFile& file) {
  const auto size = file.size();
  REQUIRE(size);
  return *size;
}

inline std::vector<std::string> names_of(const StorageBackend& storage) {
  const auto entries = storage.list();
  REQUIRE(entries);
  std::vector<std::string> names;
  for (const FileEntry& entry : *entries) names.push_back(entry.name);
  std::sort(names.begin(), names.end());
  return names;
}

inline std::string text_of(StorageMapping& mapping, std::size_t position, std::size_t size) {
  return std::string(text(Bytes(mapping.data() + position, size)));
}

inline void store_text(StorageMapping& mapping, std::size_t position, std::string_view text) {
  std::memcpy(mapping.data() + position, text.data(), text.size());
}

namespace contract {

struct Errors {
  // Empty if the call has failed with `code`. Otherwise it says what went wrong.
  template <class T, class Code>
  std::string mismatch(const Result<T>& result, Code code) const {
    const std::string wanted = std::string("expected the ") +
                               (std::is_same_v<Code, Errc> ? "varve::Errc" : "std::errc") +
                               " for '" + make_error_code(code).message() + "', but ";
    if (result.has_value()) return wanted + "the call succeeded";
    const Error& error = result.error();
    if (error.code() != code)
      return wanted + "got the " + error.code().category().name() + " error '" + error.message() +
             "'";
    return have_context && error.context().empty() ? "the error has no context" : "";
  }

  bool have_context = false;  // required only of varve's own backends
};

inline void check_bytes(StorageBackend& storage) {
  SECTION("rule new-file: a new file is empty") {
    const auto file = open_file(storage, "a", OpenMode::create);
    CHECK(size_of(*file) == 0);
    CHECK(read_text(*file, 0, 10).empty());
  }
  SECTION("rule read-back: what was written is read back, at any position") {
    const auto file = make_file(storage, "a", "hello, log");
    CHECK(read_text(*file, 0, 10) == "hello, log");
    CHECK(read_text(*file, 7, 3) == "log");
    write_text(*file, 7, "dog and cat");
    CHECK(read_text(*file, 0, 18) == "hello, dog and cat");
    CHECK(size_of(*file) == 18);
  }
  SECTION("rule short-read: a read is short only where the file ends") {
    const auto file = make_file(storage, "a", "hello");
    CHECK(read_text(*file, 3, 100) == "lo");
    CHECK(read_text(*file, 5, 100).empty());
    CHECK(read_text(*file, 1'000'000, 100).empty());
    CHECK(read_text(*file, 0, 0).empty());
  }
  SECTION("rule write-gap: a write past the end leaves zeros between") {
    const auto file = make_file(storage, "a", "x");
    write_text(*file, 3, "y");
    CHECK(read_text(*file, 0, 10) == std::string("x\0\0y", 4));
  }
  SECTION("rule empty-write: writing nothing changes nothing") {
    const auto file = make_file(storage, "a", "x");
    CHECK(file->write_at({100}, {}));
    CHECK(size_of(*file) == 1);
  }
  SECTION("rule allocate: allocate lengthens with zeros and never shortens") {
    const auto file = make_file(storage, "a", "x");
    REQUIRE(file->allocate(10'000));
    CHECK(size_of(*file) == 10'000);
    CHECK(read_text(*file, 0, 3) == std::string("x\0\0", 3));
    CHECK(read_text(*file, 9'999, 3) == std::string("\0", 1));
    write_text(*file, 9'000, "kept");
    REQUIRE(file->allocate(5'000));
    REQUIRE(file->allocate(0));
    REQUIRE(file->allocate(10'000));
    CHECK(size_of(*file) == 10'000);
    CHECK(read_text(*file, 9'000, 4) == "kept");
  }
  SECTION("rule resize: resize cuts and lengthens, and what it lengthens is zero") {
    const auto file = make_file(storage, "a", "hello, log");
    REQUIRE(file->resize(5));
    CHECK(read_text(*file, 0, 100) == "hello");
    REQUIRE(file->resize(8));
    CHECK(read_text(*file, 0, 100) == std::string("hello\0\0\0", 8));
    write_text(*file, 20'000, "far");
    REQUIRE(file->resize(0));
    REQUIRE(file->resize(20'003));
    CHECK(read_text(*file, 20'000, 3) == std::string(3, '\0'));
  }
  SECTION("rule write-zeros: zeros are written where they are wanted, and nowhere else") {
    const std::string content(5'000'000, 'x');
    const auto file = make_file(storage, "a", content);
    REQUIRE(file->write_zeros({1'000}, {1'000}));
    CHECK(read_text(*file, 0, content.size() + 1) == content);
    REQUIRE(file->write_zeros({1'000}, {4'900'001}));
    CHECK(read_text(*file, 0, 1'000) == std::string(1'000, 'x'));
    CHECK(read_text(*file, 1'000, 4'899'001) == std::string(4'899'001, '\0'));
    CHECK(read_text(*file, 4'900'001, 100'000) == std::string(99'999, 'x'));
    REQUIRE(file->write_zeros({4'999'000}, {5'000'001}));
    CHECK(size_of(*file) == 5'000'001);
  }
  SECTION("rule release: what is released is zero, and the file as long as before") {
    const auto file = make_file(storage, "a", "hello");
    REQUIRE(file->allocate(100'000));
    file->release({8'192}, {100'000});
    CHECK(size_of(*file) == 100'000);
    CHECK(read_text(*file, 0, 5) == "hello");
    CHECK(read_text(*file, 5, 200'000) == std::string(99'995, '\0'));
    write_text(*file, 50'000, "again");
    CHECK(read_text(*file, 50'000, 5) == "again");
  }
  SECTION("rule erase: what is erased is zero, and the file as long as before") {
    const auto file = make_file(storage, "a", std::string(20'000, 'x'));
    REQUIRE(file->erase({4'096}, {16'384}));
    CHECK(read_text(*file, 0, 30'000) ==
          std::string(4'096, 'x') + std::string(12'288, '\0') + std::string(3'616, 'x'));
  }
  SECTION("rule exclusive: a file that has another user is not shortened") {
    const auto file = make_file(storage, "a", "hello");
    {
      auto other = storage.open("a", OpenMode::read);
      REQUIRE(other);
      CHECK_FALSE(file->resize_if_exclusive(2).value_or(false));
      const auto mapping = (*other)->map(5, MapMode::read);
      other->reset();
      CHECK_FALSE(file->resize_if_exclusive(2).value_or(false));
    }
    CHECK(size_of(*file) == 5);
    const bool resized = file->resize_if_exclusive(2).value_or(false);
    CHECK(size_of(*file) == (resized ? 2U : 5U));
  }
  SECTION("rule write-out: writing out changes nothing that is read, and leaves the rest to sync") {
    const std::string content(3'000'000, 'x');
    const auto file = make_file(storage, "a", content);
    open_file(storage, "a", OpenMode::read)->write_out();
    CHECK(open_file(storage, "a", OpenMode::read)->write_out_range({5'000}, {2'000'000}));
    CHECK(read_text(*file, 0, content.size() + 1) == content);
    CHECK(file->sync());
  }

  SECTION("rule read-cached: what a cache holds, if the storage can tell, is what is read") {
    const auto file = make_file(storage, "a", std::string(9'000, 'x'));
    write_text(*file, 5'000, "later");
    std::array<std::byte, 10'000> cached{};
    std::array<std::byte, 10'000> read{};
    const auto got = file->read_cached({3}, cached);
    REQUIRE(got);
    REQUIRE(*got <= 9'000 - 3);
    REQUIRE(file->read_at({3}, read));
    CHECK(std::equal(cached.begin(), cached.begin() + static_cast<std::ptrdiff_t>(*got),
                     read.begin()));
  }

  SECTION("rule read-medium: the medium holds what was synced") {
    const auto file = make_file(storage, "a", std::string(9'000, 'x'));
    REQUIRE(file->sync());
    alignas(storage_page_bytes) std::array<std::byte, 3 * storage_page_bytes> out{};
    auto got = file->read_medium({0}, out);
    REQUIRE(got);
    CHECK(*got == 9'000);
    CHECK(text(Bytes(out).first(9'000)) == std::string(9'000, 'x'));
    got = file->read_medium({2 * storage_page_bytes}, std::span(out).first(storage_page_bytes));
    REQUIRE(got);
    CHECK(*got == 9'000 - 2 * storage_page_bytes);
    got = file->read_medium({3 * storage_page_bytes}, std::span(out).first(storage_page_bytes));
    REQUIRE(got);
    CHECK(*got == 0);
  }
}

inline void check_modes(StorageBackend& storage, Errors errors) {
  SECTION("rule open-missing: to read and to write, a file must exist") {
    CHECK(errors.mismatch(storage.open("a", OpenMode::read),
                          std::errc::no_such_file_or_directory) == "");
    CHECK(errors.mismatch(storage.open("a", OpenMode::write),
                          std::errc::no_such_file_or_directory) == "");
    CHECK(names_of(storage).empty());
  }
  SECTION("rule open-existing: to create empties what exists, to write does not") {
    make_file(storage, "a", "old");
    CHECK(read_text(*open_file(storage, "a", OpenMode::write), 0, 9) == "old");
    CHECK(size_of(*open_file(storage, "a", OpenMode::create)) == 0);
  }
  SECTION("rule open-twice: several open files of one name see the same bytes") {
    const auto writer = make_file(storage, "a", "one");
    const auto reader = open_file(storage, "a", OpenMode::read);
    write_text(*writer, 3, "two");
    CHECK(read_text(*reader, 0, 9) == "onetwo");
  }
  SECTION("rule read-only: a file opened for reading refuses all else") {
    make_file(storage, "a", "old");
    const auto file = open_file(storage, "a", OpenMode::read);
    CHECK(errors.mismatch(file->write_at({0}, bytes("new")), std::errc::bad_file_descriptor) == "");
    CHECK(errors.mismatch(file->allocate(100), std::errc::bad_file_descriptor) == "");
    CHECK(errors.mismatch(file->resize(1), std::errc::bad_file_descriptor) == "");
    CHECK(errors.mismatch(file->map(3, MapMode::read_write), std::errc::permission_denied) == "");
    CHECK(read_text(*file, 0, 9) == "old");
  }
  SECTION("rule plain-names: names that lead elsewhere are refused") {
    for (const std::string_view name :
         {std::string_view(), std::string_view("."), std::string_view(".."),
          std::string_view("a/b"), std::string_view("/a"), std::string_view("a\0b", 3)}) {
      CAPTURE(name);
      const Errc refused = Errc::invalid_argument;
      CHECK(errors.mismatch(storage.open(name, OpenMode::create), refused) == "");
      CHECK(errors.mismatch(storage.stat(name), refused) == "");
      CHECK(errors.mismatch(storage.remove(name), refused) == "");
      CHECK(errors.mismatch(storage.rename(name, "b"), refused) == "");
      CHECK(errors.mismatch(storage.rename("b", name), refused) == "");
    }
  }
}

inline void check_mappings(StorageBackend& storage, Errors errors) {
  const auto file = make_file(storage, "a", "hello, log");
  {
    INFO("rule allocate");
    REQUIRE(file->allocate(2 * storage_page_bytes));
  }
  SECTION("rule map-coherent: stores are read, and writes are seen in the mapping") {
    const auto mapping = file->map(2 * storage_page_bytes, MapMode::read_write);
    REQUIRE(mapping);
    CHECK((*mapping)->size() == 2 * storage_page_bytes);
    CHECK(text_of(**mapping, 0, 10) == "hello, log");
    store_text(**mapping, 7, "dog");
    CHECK(read_text(*file, 0, 10) == "hello, dog");
    write_text(*file, 5'000, "written");
    CHECK(text_of(**mapping, 5'000, 7) == "written");
    CHECK(!(*mapping)->faulted());
  }
  SECTION("rule map-reader: mappings of other open files show the same bytes") {
    const auto writing = file->map(2 * storage_page_bytes, MapMode::read_write);
    const auto reader = open_file(storage, "a", OpenMode::read);
    const auto reading = reader->map(storage_page_bytes, MapMode::read);
    REQUIRE(writing);
    REQUIRE(reading);
    store_text(**writing, 100, "stored");
    CHECK(text_of(**reading, 100, 6) == "stored");
  }
  SECTION("rule map-twice: two mappings for writing show each other's stores") {
    const auto one = file->map(storage_page_bytes, MapMode::read_write);
    const auto other = open_file(storage, "a", OpenMode::write);
    const auto two = other->map(2 * storage_page_bytes, MapMode::read_write);
    REQUIRE(one);
    REQUIRE(two);
    store_text(**one, 100, "first");
    store_text(**two, 200, "second");
    CHECK(text_of(**two, 100, 5) == "first");
    CHECK(text_of(**one, 200, 6) == "second");
    CHECK(read_text(*file, 200, 6) == "second");
  }
  SECTION("rule map-lifetime: a mapping outlives its file object, and its stores stay") {
    auto other = open_file(storage, "a", OpenMode::write);
    auto mapping = other->map(100, MapMode::read_write);
    REQUIRE(mapping);
    CHECK((*mapping)->size() == 100);
    other.reset();
    store_text(**mapping, 50, "stored");
    (*mapping).reset();
    CHECK(read_text(*file, 50, 6) == "stored");
  }
  SECTION("rule map-growth: a mapping may be longer than its file, which can grow into it") {
    const auto mapping = file->map(10 * storage_page_bytes, MapMode::read_write);
    REQUIRE(mapping);
    CHECK((*mapping)->size() == 10 * storage_page_bytes);
    CHECK(size_of(*file) == 2 * storage_page_bytes);
    REQUIRE(file->allocate(10 * storage_page_bytes));
    write_text(*file, 9 * storage_page_bytes, "grown");
    CHECK(text_of(**mapping, 9 * storage_page_bytes, 5) == "grown");
    store_text(**mapping, 9 * storage_page_bytes, "blown");
    CHECK(read_text(*file, 9 * storage_page_bytes, 5) == "blown");
  }
  SECTION("rule populate: populate changes no byte and fails where the file has none") {
    constexpr std::size_t mapped_bytes = 128U << 10U;  // a system's pages may have up to 64 KiB
    const auto mapping = file->map(mapped_bytes, MapMode::read_write);
    REQUIRE(mapping);
    CHECK((*mapping)->populate({0}, {2 * storage_page_bytes}));
    CHECK((*mapping)->populate({5}, {6}));
    CHECK((*mapping)->populate({7}, {7}));
    CHECK(text_of(**mapping, 0, 10) == "hello, log");
    CHECK(!(*mapping)->faulted());  // a failed populate may set it
    CHECK(errors.mismatch((*mapping)->populate({0}, {mapped_bytes}), std::errc::io_error) == "");
    CHECK(errors.mismatch((*mapping)->populate({0}, {mapped_bytes + 1}), Errc::invalid_argument) ==
          "");
    CHECK(errors.mismatch((*mapping)->populate({2}, {1}), Errc::invalid_argument) == "");
    const auto reading = file->map(mapped_bytes, MapMode::read);
    REQUIRE(reading);
    CHECK((*reading)->populate({0}, {2 * storage_page_bytes}));
    CHECK(errors.mismatch((*reading)->populate({0}, {mapped_bytes}), std::errc::io_error) == "");
    CHECK(size_of(*file) == 2 * storage_page_bytes);
  }
  SECTION("rule finish: a finished mapping loses nothing, and stays coherent") {
    const auto mapping = file->map(2 * storage_page_bytes, MapMode::read_write);
    REQUIRE(mapping);
    store_text(**mapping, storage_page_bytes, "stored");
    (*mapping)->finish_range({1}, {3 * storage_page_bytes});
    store_text(**mapping, storage_page_bytes + 6, "!");
    CHECK(read_text(*file, storage_page_bytes, 7) == "stored!");
    (*mapping)->finish();
    CHECK(text_of(**mapping, storage_page_bytes, 6) == "stored");
    CHECK(read_text(*file, storage_page_bytes, 6) == "stored");
    REQUIRE(file->sync());
    alignas(storage_page_bytes) std::array<std::byte, storage_page_bytes> out{};
    REQUIRE(file->read_medium({storage_page_bytes}, out));
    CHECK(text(Bytes(out).first(6)) == "stored");
    write_text(*file, 0, "later");
    CHECK(text_of(**mapping, 0, 5) == "later");
  }
  SECTION("rule map-empty: an empty mapping is refused") {
    CHECK(errors.mismatch(file->map(0, MapMode::read), Errc::invalid_argument) == "");
  }
  SECTION("rule map-sync: syncing covers stores, and the medium holds them") {
    const auto mapping = file->map(2 * storage_page_bytes, MapMode::read_write);
    REQUIRE(mapping);
    store_text(**mapping, storage_page_bytes, "stored");
    REQUIRE(file->sync());
    alignas(storage_page_bytes) std::array<std::byte, storage_page_bytes> out{};
    const auto got = file->read_medium({storage_page_bytes}, out);
    REQUIRE(got);
    CHECK(text(Bytes(out).first(6)) == "stored");
  }
}

inline void check_names(StorageBackend& storage, Errors errors) {
  SECTION("rule list: list and stat tell names, kinds and sizes") {
    CHECK(names_of(storage).empty());
    make_file(storage, "b", "12345");
    make_file(storage, "a", "");
    CHECK(names_of(storage) == std::vector<std::string>{"a", "b"});
    const auto entry = storage.stat("b");
    REQUIRE(entry);
    CHECK(entry->kind == FileKind::file);
    CHECK(entry->size == 5);
    const auto entries = storage.list();
    REQUIRE(entries);
    for (const FileEntry& listed : *entries) CHECK(listed.kind == FileKind::file);
    CHECK(storage.stat("a").value().size == 0);
  }
  SECTION("rule share: a shared file is the same file, unless sharing is unsupported") {
    make_file(storage, "b", "12345");
    CHECK(!storage.share("b", storage));  // the name is taken
    CHECK(read_text(*open_file(storage, "b", OpenMode::read), 0, 9) == "12345");
    const auto to = make_memory_storage();
    if (storage.share("b", *to)) {
      CHECK(read_text(*open_file(*to, "b", OpenMode::read), 0, 9) == "12345");
    } else {
      CHECK(errors.mismatch(storage.share("b", *to), std::errc::operation_not_supported) == "");
      CHECK(names_of(*to).empty());
    }
  }
  SECTION("rule rename: rename replaces what had the name") {
    const auto moved = make_file(storage, "a", "new");
    const auto replaced = make_file(storage, "b", "old");
    REQUIRE(storage.rename("a", "b"));
    REQUIRE(storage.sync_names());
    CHECK(names_of(storage) == std::vector<std::string>{"b"});
    CHECK(read_text(*open_file(storage, "b", OpenMode::read), 0, 9) == "new");
    write_text(*moved, 3, "er");
    CHECK(read_text(*open_file(storage, "b", OpenMode::read), 0, 9) == "newer");
    CHECK(read_text(*replaced, 0, 9) == "old");
    REQUIRE(storage.rename("b", "b"));
    CHECK(names_of(storage) == std::vector<std::string>{"b"});
  }
  SECTION("rule remove: remove takes the name and leaves open files and mappings usable") {
    const auto file = make_file(storage, "a", "hello");
    const auto mapping = file->map(5, MapMode::read_write);
    REQUIRE(mapping);
    REQUIRE(storage.remove("a"));
    REQUIRE(storage.sync_names());
    CHECK(names_of(storage).empty());
    store_text(**mapping, 0, "j");
    write_text(*file, 5, "!");
    CHECK(read_text(*file, 0, 9) == "jello!");
    const auto fresh = open_file(storage, "a", OpenMode::create);
    CHECK(size_of(*fresh) == 0);
    CHECK(read_text(*file, 0, 9) == "jello!");
  }
  SECTION("rule missing-name: what is not there cannot be found, removed or renamed") {
    CHECK(errors.mismatch(storage.stat("a"), std::errc::no_such_file_or_directory) == "");
    CHECK(errors.mismatch(storage.remove("a"), std::errc::no_such_file_or_directory) == "");
    CHECK(errors.mismatch(storage.rename("a", "b"), std::errc::no_such_file_or_directory) == "");
  }
  SECTION("rule describe: it has a description") {
    CHECK(!storage.describe().empty());
    if (!errors.have_context) return;
    const auto missing = storage.open("missing.log", OpenMode::read);
    REQUIRE(!missing);
    CHECK(missing.error().message().find(storage.describe()) != std::string::npos);
    CHECK(missing.error().message().find("missing.log") != std::string::npos);
  }
}

inline void check_lock(StorageBackend& storage, Errors errors) {
  auto held = storage.lock();
  SECTION("rule lock: there is one lock, free again when it is destroyed") {
    REQUIRE(held);
    CHECK(errors.mismatch(storage.lock(), Errc::locked) == "");
    (*held).reset();
    CHECK(storage.lock());
    CHECK(storage.lock());
  }
  SECTION("rule unlocked-files: files need no lock") {
    REQUIRE(held);
    make_file(storage, "a", "x");
    CHECK(errors.mismatch(storage.lock(), Errc::locked) == "");
  }
}

// The first half of a file is written and synced while another thread makes room after it.
inline void check_threads(StorageBackend& storage) {
  constexpr std::size_t pages = 64;
  const auto file = open_file(storage, "a", OpenMode::create);
  REQUIRE(file->allocate(pages * storage_page_bytes));
  const auto text_at = [](std::size_t page) { return "page " + std::to_string(page); };
  bool made_room = true;
  std::thread other([&] {
    for (std::size_t page = pages; page < 2 * pages; ++page) {
      const Position begin{page * storage_page_bytes};
      const Position end = begin + storage_page_bytes;
      made_room = made_room && file->allocate(end.value) && file->write_zeros(begin, end);
    }
  });
  bool written = true;
  for (std::size_t page = 0; page < pages; ++page) {
    const std::string text = text_at(page);
    written = written && file->write_at({page * storage_page_bytes}, bytes(text)) &&
              (page % 8 != 0 || file->sync());
  }
  other.join();
  CHECK(written);
  CHECK(made_room);
  CHECK(size_of(*file) == 2 * pages * storage_page_bytes);
  for (std::size_t page = 0; page < pages; ++page) {
    const std::string text = text_at(page);
    CHECK(read_text(*file, page * storage_page_bytes, text.size()) == text);
  }
}

inline void check_all(const std::shared_ptr<StorageBackend>& storage, Errors errors) {
  INFO("varve's docs/reference/storage-contract.md states the rule that the section names");
  REQUIRE(storage != nullptr);
  SECTION("bytes") { check_bytes(*storage); }
  SECTION("modes") { check_modes(*storage, errors); }
  SECTION("mappings") { check_mappings(*storage, errors); }
  SECTION("threads") {
    SECTION("rule threads: a file grows while it is written and synced") {
      check_threads(*storage);
    }
  }
  SECTION("names") { check_names(*storage, errors); }
  SECTION("lock") { check_lock(*storage, errors); }
}

}  // namespace contract
}  // namespace detail

template <class MakeStorage>
void check_storage_contract(MakeStorage make_storage) {
  detail::contract::check_all(make_storage(), {});
}

}  // namespace varve::inline v0::testing
