#include "stream/share/share_format.hpp"

#include <algorithm>
#include <limits>

#include "stream/format/wire.hpp"
#include "varve/detail/base/varint.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::int8_t share_retries_version = 2;
constexpr std::int8_t share_pages_version = 3;
// No group's name has a length that begins with this byte.
constexpr std::string_view share_page_prefix = "s\xff";

// The first byte of a run in a page: its phase, and which numbers follow.
enum SharePageFlag : std::uint8_t {
  share_phase_bits = 0x03,
  share_has_size = 0x04,
  share_has_deliveries = 0x08,
  share_has_date = 0x10,
  share_has_delay = 0x20,
  share_known_bits = 0x3f,
};

std::vector<ShareRun> stored_share_ranges(const std::vector<ShareRun>& runs) {
  std::vector<ShareRun> ranges;
  ranges.reserve(runs.size());
  for (const ShareRun& run : runs) {
    if (!ranges.empty() && ranges.back().is_continued_by(run))
      ranges.back().end = run.end;
    else
      ranges.push_back(run);
  }
  return ranges;
}

}  // namespace

std::string ShareKey::encode() const {
  WireWriter out;
  out.raw(share_key_prefix).string(group);
  if (id) out.uuid(id->topic).i32(id->partition);
  return out.take();
}

std::optional<ShareKey> ShareKey::decode(std::string_view key) {
  WireReader in(key.substr(share_key_prefix.size()));
  ShareKey decoded{in.string()};
  if (!in.done()) decoded.id = ShareId{in.uuid(), in.i32()};
  if (!in.done() || (decoded.id && decoded.id->partition < 0)) return std::nullopt;
  return decoded;
}

std::string SharePageKey::prefix(std::int64_t pages_id) {
  return WireWriter().raw(share_page_prefix).i64(pages_id).take();
}

std::string SharePageKey::encode() const {
  return WireWriter().raw(prefix(pages_id)).i64(base).take();
}

std::optional<SharePageKey> SharePageKey::decode(std::string_view key) {
  if (!key.starts_with(share_page_prefix)) return std::nullopt;
  WireReader in(key.substr(share_page_prefix.size()));
  const SharePageKey decoded{in.i64(), in.i64()};
  if (!in.done() || decoded.base < 0) return std::nullopt;
  return decoded;
}

std::string ShareLockKey::prefix(const ShareKey& of) {
  return std::string(share_lock_prefix) + of.encode();
}

std::string ShareLockKey::encode() const {
  return WireWriter().raw(prefix(partition)).i64(static_cast<std::int64_t>(session)).take();
}

std::optional<ShareLockKey> ShareLockKey::decode(std::string_view key) {
  WireReader in(key);
  if (in.raw(share_lock_prefix.size()) != share_lock_prefix ||
      in.raw(share_key_prefix.size()) != share_key_prefix)
    return std::nullopt;
  ShareLockKey decoded{{in.string(), ShareId{in.uuid(), in.i32()}},
                       static_cast<std::uint64_t>(in.i64())};
  if (!in.done()) return std::nullopt;
  return decoded;
}

std::string StoredLock::encode() const {
  WireWriter out = WireWriter::versioned();
  out.string(member).i32(static_cast<std::int32_t>(duration.count()));
  out.i16(static_cast<std::int16_t>(deliveries_max)).count(ranges.size());
  for (const ShareRange& one : ranges) out.i64(one.begin).i64(one.end).i16(one.deliveries);
  return out.take();
}

std::optional<StoredLock> StoredLock::decode(std::string_view value) {
  WireReader in = WireReader::versioned(value);
  StoredLock lock{in.string(), Millis(in.i32()), in.i16()};
  for (std::size_t left = in.count(); left > 0 && in.ok(); --left)
    lock.ranges.push_back({in.i64(), in.i64(), in.i16()});
  if (!in.done() || lock.duration <= Millis(0)) return std::nullopt;
  return lock;
}

std::string ShareHead::encode() const {
  const bool has_phases = pages_id || std::ranges::any_of(runs, [](const ShareRun& run) {
                            return run.phase != SharePhase::active;
                          });
  WireWriter out;
  if (pages_id)
    out.i8(share_pages_version).i64(*pages_id);
  else
    out.i8(has_phases ? share_retries_version : stored_version);
  const std::vector<ShareRun> ranges = stored_share_ranges(runs);
  out.string(topic).i64(end).count(ranges.size());
  for (const ShareRun& run : ranges) {
    out.i64(run.begin).i64(run.end).i16(run.deliveries);
    if (has_phases) out.i8(static_cast<std::int8_t>(run.phase));
    if (run.phase == SharePhase::delayed) out.i64(run.delayed_at_ms).i32(run.delay_ms);
  }
  return out.take();
}

std::optional<ShareHead> ShareHead::decode(std::string_view value) {
  WireReader in(value);
  const std::int8_t version = in.i8();
  if (version < stored_version || version > share_pages_version) return std::nullopt;
  ShareHead head;
  if (version == share_pages_version) head.pages_id = in.i64();
  head.topic = in.string();
  head.end = in.i64();
  std::int64_t next = 0;
  for (std::size_t left = in.count(); left > 0; --left) {
    ShareRun run{in.i64(), in.i64(), in.i16()};
    if (version >= share_retries_version) run.phase = static_cast<SharePhase>(in.i8());
    if (run.phase == SharePhase::delayed) {
      run.delayed_at_ms = in.i64();
      run.delay_ms = in.i32();
      if (run.delay_ms <= 0) return std::nullopt;
    }
    if (run.begin < next || run.end <= run.begin || run.end > head.end || run.deliveries < 0 ||
        run.phase < SharePhase::active || run.phase > SharePhase::rejected)
      return std::nullopt;
    next = run.end;
    head.runs.push_back(std::move(run));
  }
  if (!in.done() || head.end < SharePosition::unstarted) return std::nullopt;
  return head;
}

std::optional<std::int64_t> ShareHead::pages_id_in(std::string_view value) {
  WireReader in(value);
  return in.i8() == share_pages_version ? std::optional(in.i64()) : std::nullopt;
}

std::string encode_share_page(std::int64_t base, const std::vector<ShareRun>& runs) {
  WireWriter out;
  out.i8(share_pages_version);
  ShareRun last{.end = base, .deliveries = 1};  // its delay is that of the last delayed run
  for (const ShareRun& run : stored_share_ranges(runs)) {
    std::byte encoded[1 + 5 * detail::varint_bytes_max] = {static_cast<std::byte>(run.phase)};
    std::byte* next =
        detail::put_varint(encoded + 1, static_cast<std::uint64_t>(run.begin - last.end));
    const auto put_if = [&](bool differs, SharePageFlag flag, auto number) {
      if (!differs) return;
      encoded[0] |= static_cast<std::byte>(flag);
      next = detail::put_varint(next, static_cast<std::uint64_t>(number));
    };
    put_if(run.size() != 1, share_has_size, run.size());
    put_if(run.deliveries != last.deliveries, share_has_deliveries, run.deliveries);
    if (run.phase == SharePhase::delayed) {
      // It wraps around, so any two dates have a difference.
      const auto step = static_cast<std::int64_t>(static_cast<std::uint64_t>(run.delayed_at_ms) -
                                                  static_cast<std::uint64_t>(last.delayed_at_ms));
      put_if(step != 0, share_has_date, detail::zigzag(step));
      put_if(run.delay_ms != last.delay_ms, share_has_delay, run.delay_ms);
      last.delayed_at_ms = run.delayed_at_ms;
      last.delay_ms = run.delay_ms;
    }
    last.end = run.end;
    last.deliveries = run.deliveries;
    out.raw(text(Bytes(encoded, next)));
  }
  return out.take();
}

std::optional<std::vector<ShareRun>> decode_share_page(std::int64_t base, std::string_view value) {
  Bytes in = bytes(value);
  if (in.size() < 2 || in[0] != std::byte{share_pages_version}) return std::nullopt;
  in = in.subspan(1);
  bool is_valid = true;
  const auto take = [&](std::int64_t most) {
    const auto number = detail::take_varint(in);
    is_valid = is_valid && number && *number <= static_cast<std::uint64_t>(most);
    return is_valid ? static_cast<std::int64_t>(number.value_or(0)) : 0;
  };
  std::vector<ShareRun> runs;
  ShareRun last{.end = base, .deliveries = 1};
  while (!in.empty()) {
    const std::int64_t flags = take(share_known_bits);
    if (last.end == ShareRuns::all) return std::nullopt;
    last.begin = last.end + take(ShareRuns::all - 1 - last.end);
    last.end = last.begin + ((flags & share_has_size) != 0 ? take(ShareRuns::all - last.begin) : 1);
    last.phase = static_cast<SharePhase>(flags & share_phase_bits);
    if ((flags & share_has_deliveries) != 0)
      last.deliveries = static_cast<std::int16_t>(take(std::numeric_limits<std::int16_t>::max()));
    if ((flags & share_has_date) != 0) {
      const auto step = detail::take_varint(in);
      if (!step) return std::nullopt;
      last.delayed_at_ms =
          static_cast<std::int64_t>(static_cast<std::uint64_t>(last.delayed_at_ms) +
                                    static_cast<std::uint64_t>(detail::unzigzag(*step)));
    }
    if ((flags & share_has_delay) != 0)
      last.delay_ms = static_cast<std::int32_t>(take(std::numeric_limits<std::int32_t>::max()));
    const bool is_delayed = last.phase == SharePhase::delayed;
    if (!is_valid || last.size() == 0 || (is_delayed && last.delay_ms == 0)) return std::nullopt;
    runs.push_back(is_delayed ? last : ShareRun{last.begin, last.end, last.deliveries, last.phase});
  }
  return runs;
}

}  // namespace varve::inline v0::stream
