// KeptCopies: replicas that were set aside because they may hold records that no other one has.
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "cluster/node/base/local_state.hpp"

namespace varve::inline v0::cluster {

// Any thread. All members block.
class KeptCopies {
 public:
  KeptCopies(const stream::Context& context, LocalState& local)
      : context_(context), local_(local) {}

  // Renames the folder of a closed replica, if it exists, and logs that with the `reason`.
  // `retired_as` is its present name, if that is another.
  Result<void> keep(const std::string& folder, const std::string& reason,
                    const std::string& retired_as = {});

  // The folders that an operator has not moved or deleted yet.
  std::vector<std::string> list();
  bool has_copy_of(const std::string& folder);
  void list_holds(stream::Holds& all);

  // Makes a closed replica that cannot be opened or read to its end into one with its intact
  // records, and keeps the original. It needs a volume of directories, and may be repeated.
  Result<void> salvage_if_damaged(const std::string& folder);

 private:
  bool is_missing(const std::string& folder) const;

  const stream::Context& context_;
  LocalState& local_;
  std::mutex mutex_;
};

}  // namespace varve::inline v0::cluster
