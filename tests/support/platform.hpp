// Which variant of the platform layer the tests are linked with.
#pragma once

namespace varve::test {

extern const bool is_posix_variant;

}  // namespace varve::test
