// Code that compiled with a release and that an addition could break. It is only compiled.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <system_error>
#include <type_traits>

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

// Error had two constructors, and its members had these types.
varve::Result<int> fail(int how, const varve::Error& cause) {
  if (how == 0) return varve::Errc::conflict;
  if (how == 1) return varve::Error(varve::Errc::full, {});
  if (how == 2) return varve::Error{std::make_error_code(std::errc::io_error), "text"};
  if (how == 3) return varve::Error({}, cause.message());
  const varve::Error converted = cause.code();
  const varve::Error listed = {converted.code(), cause.context()};
  if (listed == varve::Errc::not_leader) throw varve::Exception(listed);
  return listed;
}
constexpr std::string (varve::Error::*describe)() const = &varve::Error::message;
static_assert(std::is_nothrow_move_constructible_v<varve::Error>);
static_assert(std::is_copy_assignable_v<varve::Error>);
static_assert(static_cast<int>(varve::Errc::conflict) == 15);
static_assert(static_cast<int>(varve::Errc::full) == 16);

// The conditions of an append, and the names of keys, were literal aggregates in this order.
constexpr varve::AppendOptions conditional{.expected_end = varve::Offset{1},
                                           .expected_epoch = varve::Epoch{1},
                                           .room_timeout = std::chrono::seconds(1)};
constexpr varve::KeyUsage usage{{1, 2}, 3, {}, true};
static_assert(usage.key < varve::CipherKeyName{1, 3});
std::uint32_t sum_of(const varve::CipherKeyName& name) {
  const auto [id, check] = name;
  return id + check;
}

// Generic handlers selected one overload, and a HandlerQueue could wrap them.
varve::Result<std::size_t> append_in_a_loop(varve::Log& log, varve::HandlerQueue& queue) {
  const auto handler = [](const auto& result) { (void)result.has_value(); };
  const varve::Record record{};
  log.append_async(record, {}, handler).value();
  log.append_async(record, conditional, queue.wrap(handler)).value();
  const varve::Watch room = log.watch_room(queue.wrap(handler)).value();
  return queue.run();
}

}  // namespace app
