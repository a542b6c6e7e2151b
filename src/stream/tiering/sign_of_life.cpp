#include "stream/tiering/sign_of_life.hpp"

#include <thread>

#include "stream/base/executor.hpp"
#include "stream/format/wire.hpp"
#include "stream/tiering/store_owner.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr const char* sign_object = "alive";
constexpr std::string_view sign_magic = "VARVELIV";

}  // namespace

Result<std::optional<SignOfLife>> SignOfLife::read(tier::ObjectStore& store,
                                                   const std::stop_token& stop) {
  VARVE_TRY_ASSIGN(const auto value, read_checked_object(store, sign_object, sign_magic, stop));
  if (!value) return std::optional<SignOfLife>();
  WireReader in = WireReader::versioned(*value);
  const SignOfLife sign{in.i64(), Millis(in.i64())};
  if (!in.done() || sign.period < period_min || sign.period > period_max)
    return newer_object(store, sign_object);
  return std::optional(sign);
}

Result<void> SignOfLife::write(tier::ObjectStore& store, const std::stop_token& stop) const {
  const std::string value = WireWriter::versioned().i64(nonce).i64(period.count()).take();
  return write_checked_object(store, sign_object, sign_magic, value, stop);
}

Result<bool> is_owner_alive(tier::ObjectStore& store) {
  VARVE_TRY_ASSIGN(const auto first, SignOfLife::read(store, {}));
  if (!first) return false;
  const Clock::time_point deadline = Clock::now() + first->silence();
  for (bool is_last = false; !is_last;) {
    std::this_thread::sleep_for(first->period / 10);
    is_last = Clock::now() >= deadline;
    VARVE_TRY_ASSIGN(const auto now, SignOfLife::read(store, {}));
    if (now != first) return true;
  }
  return false;
}

}  // namespace varve::inline v0::stream
