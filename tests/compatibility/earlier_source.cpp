// Code that compiled with a release and that an addition could break. It is only compiled.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <type_traits>
#include <utility>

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

// The options of a named reader were a literal aggregate in this order, and `{}` selected one overload.
constexpr varve::NamedReaderOptions resuming{varve::Offset{1}, varve::Visible::durable,
                                             std::chrono::hours(1)};
varve::Result<void> work_off(varve::Log& log) {
  varve::Reader worker = log.open_reader("worker", resuming).value();
  const varve::Reader other = log.open_reader("other", {}).value();
  worker.commit({}).value();
  for (const auto& [name, offset, updated, expire_after] : log.readers().value())
    log.remove_reader(name).value();
  return worker.commit();
}
constexpr auto open_reader = &varve::Log::open_reader;
constexpr auto catch_up = &varve::Subscription::catch_up;

// The facts of an error had these types, and an exception returned its error by value.
bool has_facts(const varve::Exception& exception) {
  const varve::Error error = exception.error();
  return error.damaged_offsets() != std::optional<varve::OffsetRange>() ||
         error.available_offsets().value_or(varve::OffsetRange{}).end == error.actual_end() ||
         error.leader().value_or("").starts_with("node");
}

// A move-only handler could be shared, and these functions of an observer could be overridden.
varve::Result<void> append_and_own(varve::Log& log, std::unique_ptr<int> owned) {
  auto handler = [kept = std::move(owned)](const auto& result) { *kept = result ? 1 : 0; };
  return log.append_async(varve::Record{}, {}, varve::shared_handler(std::move(handler)));
}
struct MaintenanceObserver final : varve::Observer {
  void on_maintenance_failed(std::string_view /*task*/, const varve::Error& /*error*/) override {}
  void on_maintenance_recovered(std::string_view /*task*/) override {}
};
static_assert(!std::is_abstract_v<MaintenanceObserver>);

}  // namespace app
