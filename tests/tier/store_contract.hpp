// The contract of an ObjectStore. Each check needs an empty store.
#pragma once

#include <atomic>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "support/catch.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::test {

inline std::string random_text(std::size_t size, std::uint64_t seed) {
  std::mt19937_64 random(seed);
  std::string all;
  while (all.size() < size) {
    const std::uint64_t word = random();
    all.append(reinterpret_cast<const char*>(&word), sizeof word);
  }
  all.resize(size);
  return all;
}

inline Result<void> put_text(tier::ObjectStore& store, std::string_view key,
                             std::string_view value) {
  return store.put(key, tier::Body(bytes(value)), {});
}

inline std::string get_all(tier::ObjectStore& store, std::string_view key) {
  return store.get_text(key, 64 << 20).value();
}

template <class T>
Error error_of(const Result<T>& result) {
  REQUIRE_FALSE(result.has_value());
  return result.error();
}

inline void check_round_trips(tier::ObjectStore& store) {
  for (const std::size_t size : {0u, 1u, 70'000u, 3'000'001u}) {
    CAPTURE(size);
    const std::string value = random_text(size, size);
    const Bytes all = bytes(value);
    store.put("a/b=c/object", tier::Body({all.first(size / 3), {}, all.subspan(size / 3)}), {})
        .value();
    CHECK((get_all(store, "a/b=c/object") == value));
    CHECK(store.list("", {}).value() == std::vector<tier::ObjectInfo>{{"a/b=c/object", size}});
  }
  CHECK(error_of(store.get_text("a/b=c/object", 100)) == Errc::corrupt);
  store.remove("a/b=c/object", {}).value();
  store.remove("a/b=c/object", {}).value();
  CHECK(error_of(store.get_text("a/b=c/object", 1)).code() == std::errc::no_such_file_or_directory);
  CHECK(store.list("", {}).value().empty());
}

inline void check_prefixes(tier::ObjectStore& store) {
  for (const char* key : {"t/10/x", "t/1/y", "t/1/x", "t-1", "u"})
    put_text(store, key, key).value();
  const auto keys = [&](std::string_view prefix) {
    std::string all;
    const auto objects = store.list(prefix, {}).value();
    for (const auto& object : objects) all += object.key + " ";
    return all;
  };
  CHECK(keys("") == "t-1 t/1/x t/1/y t/10/x u ");
  CHECK(keys("t/1") == "t/1/x t/1/y t/10/x ");
  CHECK(keys("t/1/") == "t/1/x t/1/y ");
  CHECK(keys("t/1/x") == "t/1/x ");
  CHECK(keys("v/").empty());
}

inline void check_refusals(tier::ObjectStore& store) {
  for (const char* key : {"", "/a", "a/", "a//b", "../a", "a/./b", "a b", "a?b", "a\n"}) {
    CAPTURE(key);
    CHECK(error_of(put_text(store, key, "x")) == Errc::invalid_argument);
    CHECK(error_of(store.get_text(key, 1)) == Errc::invalid_argument);
    CHECK(error_of(store.remove(key, {})) == Errc::invalid_argument);
  }
  put_text(store, "key", "value").value();
  const tier::Sink full = [](std::uint64_t, Bytes) { return Result<void>(Errc::no_space); };
  CHECK(error_of(store.get("key", full, {})) == Errc::no_space);
  std::stop_source stop;
  stop.request_stop();
  CHECK(error_of(store.remove("key", stop.get_token())).code() == std::errc::operation_canceled);
  CHECK(get_all(store, "key") == "value");
}

// From several threads, and more than one page of a listing.
inline void check_many_objects(tier::ObjectStore& store, std::size_t count) {
  std::atomic<std::size_t> next{0};
  std::atomic<int> failures{0};
  {
    std::vector<std::jthread> threads(4);
    for (std::jthread& thread : threads) {
      thread = std::jthread([&] {
        for (std::size_t i = next++; i < count; i = next++)
          if (!put_text(store, fmt::format("many/{:05}", i), "x")) ++failures;
      });
    }
  }
  CHECK(failures == 0);
  std::vector<tier::ObjectInfo> expected(count);
  for (std::size_t i = 0; i < count; ++i) expected[i] = {fmt::format("many/{:05}", i), 1};
  CHECK((store.list("many/", {}).value() == expected));
}

inline void check_store_contract(tier::ObjectStore& store, std::size_t many) {
  check_round_trips(store);
  check_prefixes(store);
  check_refusals(store);
  check_many_objects(store, many);
}

}  // namespace varve::test
