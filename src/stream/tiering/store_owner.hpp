// The checksummed objects of a broker's store, and the one that names its owner.
#pragma once

#include <cstdint>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include "stream/api/common.hpp"
#include "varve/tier/object_store.hpp"

namespace varve::inline v0::stream {

// nullopt if it does not exist.
Result<std::optional<std::string>> read_checked_object(tier::ObjectStore& store,
                                                       const std::string& key,
                                                       std::string_view magic,
                                                       const std::stop_token& stop);
Result<void> write_checked_object(tier::ObjectStore& store, const std::string& key,
                                  std::string_view magic, std::string_view value,
                                  const std::stop_token& stop);
Error newer_object(const tier::ObjectStore& store, std::string_view key);

struct StoreOwner {
  // The first half is the same in all copies of a broker. Each restore draws a new second half.
  static constexpr std::size_t lineage_bytes = 8;
  Uuid id{};
  std::int64_t rebuilds = 0;

  static Result<std::optional<StoreOwner>> read(tier::ObjectStore& store,
                                                const std::stop_token& stop);
  Result<void> write(tier::ObjectStore& store, const std::stop_token& stop) const;
  bool is_related_to(const Uuid& other) const;
};

// What claim_store() takes.
std::string claim_text(const Uuid& id);

}  // namespace varve::inline v0::stream
