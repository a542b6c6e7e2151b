#include "kafka/presence.hpp"

#include <algorithm>

namespace varve::inline v0::kafka {

void Presence::note_refused(const Write& write) {
  std::optional<Refusal>& refusal = refused_[write.to].refusal;
  refusal = Refusal{refusal ? refusal->first : std::chrono::steady_clock::now(), write.sequence,
                    write.correlation_id};
}

Presence::Time Presence::sent_after(const Write& write) {
  const auto found = refused_.find(write.to);
  if (found == refused_.end()) return accepted_;
  auto& [present, refusal] = found->second;
  // A later sequence may have been sent before the refusal was read, and the same correlation id is
  // a copy of the request.
  if (refusal && write.sequence <= refusal->last_sequence &&
      write.correlation_id != refusal->last_correlation_id) {
    present = refusal->first;
    refusal.reset();
  }
  return std::max(accepted_, present);
}

}  // namespace varve::inline v0::kafka
