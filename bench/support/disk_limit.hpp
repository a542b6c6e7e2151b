// DiskLimit: the least that a durable append can cost, one direct and synchronous overwrite. A disk's
// speed drifts, so it is measured before and after each sample.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "support/clock.hpp"
#include "support/files.hpp"
#include "support/raw_logs.hpp"
#include "support/sample.hpp"

namespace bench {

class DiskLimit {
 public:
  // Each write holds that many records, each with a header. Takes the first measurement.
  DiskLimit(std::size_t records, std::size_t record_bytes)
      : records_(records),
        bytes_((records * (record_bytes + 56) + 4095) / 4096 * 4096),
        blocks_(directory_ / "limit", O_DIRECT | O_DSYNC, bytes_),
        before_(records_per_second()) {}

  // Takes the second one. scripts/benchlib/sampler.py repeats a sample on a disk that has slowed down.
  void report(Sample& sample) {
    const double after = records_per_second();
    sample.set("limit_per_s", (before_ + after) / 2);
    sample.set("limit_low_per_s", std::min(before_, after));
    sample.set("limit_bytes", static_cast<double>(bytes_));
  }

 private:
  double records_per_second() {
    ::sync();
    const Stopwatch watch;
    std::uint64_t writes = 0;
    for (; watch.seconds() < (quick() ? 0.05 : 0.2); ++writes) blocks_.append();
    return static_cast<double>(writes * records_) / watch.seconds();
  }

  const std::size_t records_;
  const std::size_t bytes_;
  const Directory directory_;
  BlockLog blocks_;
  const double before_;
};

}  // namespace bench
