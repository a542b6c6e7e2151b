/* The C API of the log, for C99, C++ and foreign function interfaces. Link varve::c.
 *
 * The binary interface is stable. Later releases only add functions, constants, settings, and fields
 * at the end of the structs that the library allocates.
 *
 * A function that returns int returns a status: VARVE_OK, a positive constant below, or a negated
 * errno such as -EACCES or -ENOMEM. No function throws. Pointers must not be NULL unless their
 * description allows it, and are borrowed until the call returns. Do not cancel a thread inside a call.
 *
 * Each function lists its errors, without the prefix VARVE_ERROR_. The lists leave out three that any
 * of them can return: INVALID_ARGUMENT for a NULL pointer or an unknown flag, -ENOMEM and INTERNAL.
 * After FAILED, -ENOMEM or INTERNAL, a change may or may not have been made. After FAILED the log
 * accepts no more changes: close it, open it again, and look at what it holds.
 *
 * A handler receives the `context` that was passed with it, which may be NULL. It borrows its other
 * arguments until it returns, and must not call longjmp.
 *
 * Offsets number the records. Ranges are half-open. Times are milliseconds since 1970 in UTC. */
#ifndef VARVE_C_H
#define VARVE_C_H

#include "c/backup.h"
#include "c/callbacks.h"
#include "c/checkpoint.h"
#include "c/embedding.h"
#include "c/key_index.h"
#include "c/log.h"
#include "c/log_store.h"
#include "c/metrics.h"
#include "c/options.h"
#include "c/pins.h"
#include "c/reader.h"
#include "c/shared_reader.h"
#include "c/status.h"
#include "c/write_ahead.h"

#endif
