#include "tier/archive/object_format.hpp"

#include <cstring>

#include <fmt/format.h>

#include "tier/store/text.hpp"
#include "varve/detail/base/checksum.hpp"
#include "varve/detail/base/endian.hpp"

namespace varve::inline v0::tier {
namespace {

using detail::load_le;
using detail::store_le;

constexpr std::string_view object_magic = "VARVEOBJ";
constexpr std::uint32_t object_version = 1;
constexpr std::size_t fixed_bytes = 56;
constexpr std::size_t file_name_bytes = 32;
constexpr std::size_t file_entry_bytes = file_name_bytes + 16;
constexpr std::size_t checksum_bytes = 8;
constexpr std::string_view object_suffix = ".segment";
constexpr std::string_view marker_prefix = "start_";

std::int64_t to_ms(std::optional<Timestamp> time) {
  return time.value_or(Timestamp::min()).time_since_epoch().count();
}

std::optional<Timestamp> from_ms(std::int64_t ms) {
  const Timestamp time{std::chrono::milliseconds(ms)};
  return time == Timestamp::min() ? std::nullopt : std::optional(time);
}

std::string object_name(const ObjectHeader& header, std::uint64_t checksum) {
  return fmt::format("{:020}_{:020}_{}_{}_{:016x}{}", header.offsets.begin.value,
                     header.offsets.end.value, to_ms(header.newest), to_ms(header.last_append),
                     checksum, object_suffix);
}

}  // namespace

EncodedHeader encode_header(ObjectHeader& header) {
  const std::size_t size = fixed_bytes + header.files.size() * file_entry_bytes +
                           header.attachment.size() + checksum_bytes;
  std::vector<std::byte> out(size);
  std::byte* at = out.data();
  std::memcpy(at, object_magic.data(), object_magic.size());
  store_le(at + 8, object_version);
  store_le(at + 12, static_cast<std::uint32_t>(size));
  store_le(at + 16, header.offsets.begin.value);
  store_le(at + 24, header.offsets.end.value);
  store_le(at + 32, to_ms(header.newest));
  store_le(at + 40, to_ms(header.last_append));
  store_le(at + 48, static_cast<std::uint32_t>(header.files.size()));
  store_le(at + 52, static_cast<std::uint32_t>(header.attachment.size()));
  at += fixed_bytes;
  std::uint64_t end = size;
  for (PackedFile& file : header.files) {
    file.position =
        (end + object_file_alignment - 1) / object_file_alignment * object_file_alignment;
    end = file.position + file.size;
    file.name.copy(reinterpret_cast<char*>(at), file_name_bytes);
    store_le(at + file_name_bytes, file.position);
    store_le(at + file_name_bytes + 8, file.size);
    at += file_entry_bytes;
  }
  header.attachment.copy(reinterpret_cast<char*>(at), header.attachment.size());
  const std::uint64_t checksum = detail::checksum(Bytes(out).first(size - checksum_bytes));
  store_le(out.data() + size - checksum_bytes, checksum);
  return {std::move(out), object_name(header, checksum)};
}

Result<ObjectHeader> decode_header(Bytes object, std::string_view key) {
  if (object.size() < fixed_bytes + checksum_bytes || !text(object).starts_with(object_magic))
    return Error(Errc::corrupt, "it is not an archive object");
  const std::byte* at = object.data();
  const std::size_t size = load_le<std::uint32_t>(at + 12);
  if (size < fixed_bytes + checksum_bytes || size > object.size())
    return Error(Errc::corrupt, "the size of its header is wrong");
  const std::uint64_t checksum = detail::checksum(object.first(size - checksum_bytes));
  if (checksum != load_le<std::uint64_t>(at + size - checksum_bytes))
    return Error(Errc::corrupt, "its header does not match its checksum");
  if (const auto version = load_le<std::uint32_t>(at + 8); version != object_version) {
    return Error(Errc::unsupported_format,
                 fmt::format("it has archive format version {}; upgrade varve", version));
  }
  ObjectHeader header{{{load_le<std::uint64_t>(at + 16)}, {load_le<std::uint64_t>(at + 24)}},
                      from_ms(load_le<std::int64_t>(at + 32)),
                      Timestamp(std::chrono::milliseconds(load_le<std::int64_t>(at + 40)))};
  if (object_name(header, checksum) != last_part(key))
    return Error(Errc::corrupt, "it holds the contents of another object");
  const std::uint64_t files = load_le<std::uint32_t>(at + 48);
  const std::uint64_t attachment = load_le<std::uint32_t>(at + 52);
  if (size != fixed_bytes + files * file_entry_bytes + attachment + checksum_bytes)
    return Error(Errc::corrupt, "the counts in its header do not fit its size");
  at += fixed_bytes;
  for (std::uint64_t i = 0; i < files; ++i, at += file_entry_bytes) {
    const std::string_view name = text({at, file_name_bytes});
    PackedFile file{std::string(name.substr(0, name.find('\0'))),
                    load_le<std::uint64_t>(at + file_name_bytes),
                    load_le<std::uint64_t>(at + file_name_bytes + 8)};
    if (file.position % object_file_alignment != 0 || file.position > object.size() ||
        file.size > object.size() - file.position)
      return Error(Errc::corrupt, "it is truncated");
    header.files.push_back(std::move(file));
  }
  header.attachment = text({at, static_cast<std::size_t>(attachment)});
  return header;
}

std::optional<ArchivedSegment> parse_object_name(std::string_view name) {
  const auto parts = split_at(name, '_');
  if (parts.size() != 5 || !name.ends_with(object_suffix)) return std::nullopt;
  const auto begin = to_number<std::uint64_t>(parts[0]);
  const auto end = to_number<std::uint64_t>(parts[1]);
  const auto newest = to_number<std::int64_t>(parts[2]);
  const auto last_append = to_number<std::int64_t>(parts[3]);
  if (!begin || !end || !newest || !last_append || *begin >= *end || *end > offset_max.value ||
      parts[4].size() != 16 + object_suffix.size())
    return std::nullopt;
  return ArchivedSegment{.offsets = {{*begin}, {*end}},
                         .newest = from_ms(*newest),
                         .last_append = Timestamp(std::chrono::milliseconds(*last_append))};
}

std::string marker_name(Offset start) {
  return fmt::format("{}{:020}", marker_prefix, start.value);
}

std::optional<Offset> parse_marker_name(std::string_view name) {
  if (!name.starts_with(marker_prefix)) return std::nullopt;
  const auto start = to_number<std::uint64_t>(name.substr(marker_prefix.size()));
  if (!start || *start > offset_max.value || marker_name({*start}) != name) return std::nullopt;
  return Offset{*start};
}

std::string range_text(OffsetRange offsets) {
  return fmt::format("[{}, {})", offsets.begin.value, offsets.end.value);
}

}  // namespace varve::inline v0::tier
