// Calls the record and restore handlers of the C API.
#pragma once

#include <utility>
#include <vector>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/status.hpp"

namespace varve::inline v0::c {

// A RecordHandler. One thread at a time.
class RecordCall {
 public:
  RecordCall(varve_record_handler handle, void* context) : handle_(handle), context_(context) {}

  bool operator()(const RecordView& record) { return status_for(record) == VARVE_OK; }

  int status_for(const RecordView& record) {
    varve_record_view view{};
    show(record, view);
    show_headers(record, headers_, view);
    return handle_(context_, &view);
  }

 private:
  varve_record_handler handle_;
  void* context_;
  std::vector<varve_header> headers_;
};

inline Result<void> call_restore(varve_restore_handler restore, void* context,
                                 CheckpointReader& reader) {
  varve_checkpoint lent{std::move(reader)};
  const int status = restore(context, &lent);
  reader = std::move(lent.reader);
  if (lent.failure) return *lent.failure;
  // A loop over varve_checkpoint_next ends with VARVE_END.
  return result_of(status == VARVE_END ? VARVE_OK : status, "restore");
}

}  // namespace varve::inline v0::c
