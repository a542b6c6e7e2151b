#include "stream/partition/producer_snapshots.hpp"

#include "stream/partition/side_files.hpp"
#include "stream/partition/time_index_file.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {

constexpr SideFiles snapshot_files{"_producers"};

Result<std::string> read_producer_snapshot(Volume& volume, const std::string& name) {
  return snapshot_files.read(volume, name);
}

Result<void> store_producer_snapshot(Volume& volume, const std::string& name,
                                     std::string_view snapshot) {
  return snapshot_files.store(volume, name, snapshot);
}

Result<bool> has_producer_snapshot(Volume& volume, const std::string& name) {
  const auto snapshot = read_producer_snapshot(volume, name);
  if (!snapshot && !detail::is_missing(snapshot.error())) return snapshot.error();
  return snapshot.has_value();
}

Result<void> remove_producer_snapshot(Volume& volume, const std::string& name) {
  VARVE_TRY(remove_time_index(volume, name));
  return snapshot_files.remove(volume, name);
}

}  // namespace varve::inline v0::stream
