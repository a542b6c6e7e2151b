// The checks of a request before its body is read: route, rate, Host, Origin and login.
#pragma once

#include <functional>

#include "http/exchange.hpp"

namespace varve::inline v0::http {

// Every HTTP request whose headers could be parsed starts here. It calls Exchange::admit(), at once
// or in a later step, or throws a Failure. If `refuse` is set, it is called for all but probes.
void begin_request(Exchange& exchange, const std::function<void()>& refuse = {});

}  // namespace varve::inline v0::http
