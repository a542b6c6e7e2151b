// Lets a binding that copies each record know that the copy is right.
#pragma once

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

class Reader;

namespace detail {

// Call it after copying Reader::record(). Fails with EIO if the disk has failed under the record's
// segment, so that the copy may have zeros. Then seek back to the record. It does not block.
VARVE_EXPORT Result<void> check_copied_record(Reader& reader);

}  // namespace detail
}  // namespace varve::inline v0
