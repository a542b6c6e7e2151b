// The conversions of an append, for calls that append in their own way.
#pragma once

#include <cstdint>
#include <functional>
#include <span>

#include "varve/c.h"
#include "varve/options.hpp"
#include "varve/record.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::c {

using AppendCall =
    std::function<Result<OffsetRange>(std::span<const Record>, const AppendOptions&)>;

// Does what varve_append_with does, with `append` in place of Log::append. Returns the status.
int append_through(const AppendCall& append, std::span<const varve_record> from,
                   const varve_append_options* options, uint64_t* first_offset);

}  // namespace varve::inline v0::c
