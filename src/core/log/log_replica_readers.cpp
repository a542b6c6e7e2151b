// Log: the named readers of a replica.
#include <system_error>

#include "log/log_impl.hpp"

namespace varve::inline v0 {
namespace {

Error no_replica_positions() {
  return {std::make_error_code(std::errc::operation_not_supported),
          "a replicated log has no named readers; store the position with Log::pin"};
}

}  // namespace

Result<void> Log::Impl::start_replica_positions() { return {}; }

Result<detail::OpenedPosition> Log::Impl::open_replica_position(std::string_view,
                                                                const NamedReaderOptions&) {
  return no_replica_positions();
}

Result<void> Log::Impl::remove_replica_position(std::string_view) { return no_replica_positions(); }

Result<detail::PinList> Log::Impl::list_replica_positions() const { return detail::PinList(); }

}  // namespace varve::inline v0
