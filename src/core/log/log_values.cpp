// The functions of varve/values.hpp.
#include <mutex>
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "maintenance/value_file.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/store/encrypted_body.hpp"
#include "varve/values.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

constexpr std::size_t value_name_bytes_max = 255;

// The values of a writer, while it holds `values_mutex`.
template <class Impl>
struct WriterValues {
  Impl& log;
  ValueFile& file;
  const PackedValues& stored;

  Result<const ValueMap*> get() const {
    if (!log.unpacked_values) {
      VARVE_TRY_ASSIGN(log.unpacked_values, unpack_values(stored, log.core->options.cipher.get()));
    }
    return &*log.unpacked_values;
  }

  // Each change rewrites all values, so they stay encrypted even if new data is not.
  const Cipher* cipher_for(const ValueMap& values) const {
    const auto& cipher = log.core->options.cipher;
    return stored.is_encrypted && !values.empty() ? cipher.get() : encrypting(cipher);
  }

  Result<void> put(ValueMap values) const {
    VARVE_TRY_ASSIGN(PackedValues packed, pack_values(values, cipher_for(values)));
    VARVE_TRY(file.store(std::move(packed)));
    log.unpacked_values = std::move(values);
    return list_file();
  }

  // The file is durable. A full disk must not stop a vote, so the next change or open tries again.
  Result<void> list_file() const {
    if (log.core->current.facts()->has_values) return {};
    auto listed = log.versions->commit(FactsEdit{.has_values = true});
    return listed || !log.core->failure.happened() ? Result<void>() : log.core->failure.answer();
  }
};

// Returns use(WriterValues), and fails the log if the file has failed.
template <class T, class Impl, class Use>
Result<T> with_values(Impl& log, const Use& use) {
  LogCore& core = *log.core;
  const auto locked = [&]() -> Result<T> {
    const std::lock_guard lock(log.values_mutex);
    VARVE_TRY(log.appender->check_open());
    ValueFile& file = log.values ? *log.values : log.values.emplace(*core.storage, core.log);
    const auto stored = file.load();
    Result<T> result = stored ? use(WriterValues<Impl>{log, file, **stored}) : stored.error();
    if (result.has_value()) return result;
    if (!file.has_failed()) return in_log(*core.storage, result.error());
    core.fail(result.error());
    return core.failure.answer();
  };
  return log.report_failure(locked());
}

// Returns pick(ValueMap), of a writer or a read-only log.
template <class T, class Pick>
Result<T> pick_values(const Log& log, const Pick& pick) {
  auto& impl = LogAccess::impl(log);
  VARVE_TRY(impl.check_open());
  if (impl.appender)
    return with_values<T>(impl, [&](const auto& values) -> Result<T> {
      VARVE_TRY_ASSIGN(const ValueMap* const all, values.get());
      return pick(*all);
    });
  const LogCore& core = *impl.core;
  const auto packed = read_values(*core.storage, core.log);
  const auto all = packed ? unpack_values(*packed, core.options.cipher.get()) : packed.error();
  if (!all) return in_log(*core.storage, all.error());
  return pick(*all);
}

}  // namespace
}  // namespace detail

// Lists the file in the manifest, and encrypts the values with the current key. So they never stay
// in plain text, or keep a key in use that the records have outlived.
Result<void> Log::Impl::renew_values() {
  return detail::with_values<void>(*this, [&](const auto& now) -> Result<void> {
    if (!now.file.exists()) return {};
    VARVE_TRY(now.list_file());
    if (!core->options.cipher) return {};
    VARVE_TRY_ASSIGN(const ValueMap* const all, now.get());
    return now.stored.is_encrypted || now.cipher_for(*all) ? now.put(*all) : Result<void>();
  });
}

Result<void> Log::Impl::import_values(detail::PackedValues packed) {
  return detail::with_values<void>(*this, [&](const auto& now) -> Result<void> {
    if (!packed.is_encrypted) {
      VARVE_TRY_ASSIGN(ValueMap all, detail::unpack_values(packed, nullptr));
      return now.put(std::move(all));
    }
    unpacked_values.reset();
    VARVE_TRY(now.file.store(std::move(packed)));
    return now.list_file();
  });
}

Result<void> store_value(Log& log, std::string_view name, std::optional<AnyBytes> value) {
  auto& impl = detail::LogAccess::impl(log);
  VARVE_TRY(impl.check_writable());
  if (name.empty() || name.size() > detail::value_name_bytes_max)
    return Error(Errc::invalid_argument, "the name of a value must have 1 to 255 bytes, not " +
                                             std::to_string(name.size()));
  if (value) VARVE_TRY(detail::check_values_size(value->size()));
  return detail::with_values<void>(impl, [&](const auto& values) -> Result<void> {
    VARVE_TRY(impl.encoder->check_cipher());
    VARVE_TRY_ASSIGN(const ValueMap* const all, values.get());
    ValueMap changed = *all;
    if (value)
      changed[std::string(name)] = text(*value);
    else
      changed.erase(std::string(name));
    return values.put(std::move(changed));
  });
}

Result<std::optional<std::string>> load_value(const Log& log, std::string_view name) {
  return detail::pick_values<std::optional<std::string>>(log, [&](const ValueMap& values) {
    const auto found = values.find(name);
    return found == values.end() ? std::nullopt : std::optional(found->second);
  });
}

Result<ValueMap> load_values(const Log& log) {
  return detail::pick_values<ValueMap>(log, [](const ValueMap& values) { return values; });
}

}  // namespace varve::inline v0
