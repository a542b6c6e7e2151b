#include "replica/image_checkpoint.hpp"

#include <utility>
#include <vector>

#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {
namespace {

class CheckpointedImage final : public ReplicaImage {
 public:
  CheckpointedImage(std::unique_ptr<CheckpointCursor> checkpoint,
                    std::unique_ptr<ReplicaImage> records)
      : checkpoint_(std::move(checkpoint)), records_(std::move(records)) {}

  Result<std::vector<std::byte>> next(std::size_t bytes_max) override {
    if (!checkpoint_) return records_->next(bytes_max);
    const CheckpointPart place{checkpoint_->meta().stored_info(), position_,
                               checkpoint_->meta().is_encrypted()};
    ImagePartBuilder part;
    do {
      VARVE_TRY_ASSIGN(const Bytes piece, checkpoint_->next());
      part.add_state(piece);
      position_ += piece.size();
    } while (position_ < place.info.bytes && !part.is_full(bytes_max));
    if (position_ == place.info.bytes) checkpoint_.reset();
    return std::move(part).finish(place);
  }

  bool done() const noexcept override { return records_->done(); }

 private:
  std::unique_ptr<CheckpointCursor> checkpoint_;
  const std::unique_ptr<ReplicaImage> records_;
  std::uint64_t position_ = 0;
};

}  // namespace

std::unique_ptr<ReplicaImage> image_with_checkpoint(std::unique_ptr<CheckpointCursor> checkpoint,
                                                    std::unique_ptr<ReplicaImage> records) {
  return std::make_unique<CheckpointedImage>(std::move(checkpoint), std::move(records));
}

CheckpointReceiver::CheckpointReceiver(LogCore& core, const CheckpointPart& first)
    : info_(first.info),
      output_(
          *core.storage,
          {core.log, checkpoint_id(random_bits(core.options.environment.get()), first.encrypted),
           info_.offset.value, info_.time.time_since_epoch().count()}) {}

Result<void> CheckpointReceiver::add(const CheckpointPart& part, Bytes data) {
  if (complete_ || part.info != info_ || part.position != meta().bytes)
    return bad_image("a part of its checkpoint is out of order");
  VARVE_TRY(output_.write(data));
  if (meta().bytes < info_.bytes) return {};
  VARVE_TRY(output_.finish());
  complete_ = true;
  return {};
}

}  // namespace varve::inline v0::detail
