// Code that compiled with a release and that an addition could break. It is only compiled.
#include <cstdint>
#include <functional>
#include <optional>

#include <varve/varve.hpp>

namespace app {

// Policies were literal types.
constexpr varve::Compaction policy{.min_dirty_ratio = 0.2};
constexpr std::optional<varve::Compaction> maybe = policy;
constexpr varve::Retention retention{.bytes = 1};
constexpr varve::SyncPolicy flushes{.every_bytes = 1};
constexpr varve::AppendOptions appending{.ack = varve::Ack::os};
constexpr varve::ReadOptions reading{.until = varve::Offset{1}};
static_assert(maybe->min_dirty_ratio == 0.2);

// The hooks of a compaction policy were of type std::function.
bool use_hooks(varve::Compaction& how, const std::function<varve::Offset()>& limit) {
  how = {.limit = limit, .discard = [](const varve::BatchView&) { return false; }};
  const std::function<varve::Offset()> kept = how.limit;
  how.limit = [kept] { return kept() + 1; };
  how.discard = nullptr;
  how.discard = {};
  return how.limit && how.discard == nullptr && how.limit() > varve::Offset{};
}

// Offset had none of these operators.
varve::Offset operator-(varve::Offset offset, std::uint64_t count) {
  return {offset.value - count};
}
varve::Offset& operator++(varve::Offset& offset) { return offset = offset + 1; }
varve::Offset around_the_end(const varve::Log& log) {
  varve::Offset last = log.end_offset() - 1;
  return ++last;
}

}  // namespace app
