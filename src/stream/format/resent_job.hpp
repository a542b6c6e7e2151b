// A resent job is a batch of one record in the partition that the job came from. It has
// BatchHeader::resent_bit, and its key names the only queue that gets it. See
// docs/internals/stream-format.md.
#pragma once

#include <cstdint>
#include <string_view>

#include "stream/format/stored_batch.hpp"

namespace varve::inline v0::stream {

// A job or a dead letter as one batch. A large one is compressed, as its producer's batch may have
// been. Errors: those of encode_batch().
Result<Buffer> encode_job(const Record& job, Timestamp now);

// The batch to append with Purpose::resend.
VARVE_EXPORT Result<Buffer> encode_resent_job(std::string_view queue, const Record& job,
                                              Timestamp now);

// Appends to `out` what a fetch gets for that batch: the job if it is for `queue`, or else a marker.
VARVE_EXPORT Result<void> append_resent_job(const StoredView& stored, std::string_view queue,
                                            std::int32_t leader_epoch, Buffer& out);

}  // namespace varve::inline v0::stream
