// The codec of a partition's log.
#pragma once

#include <memory>

#include "varve/compression.hpp"
#include "varve/export.hpp"

namespace varve::inline v0::stream {

// A partition stores each batch in Kafka's format, in a frame with this codec id.
inline constexpr CodecId batch_codec_id{128};

// Add it to Options::codecs to read a partition's directory as a plain Log. Such a reader also sees
// aborted records, and transaction markers as records without a key. It cannot compress.
VARVE_EXPORT std::shared_ptr<const Codec> batch_codec();

}  // namespace varve::inline v0::stream
