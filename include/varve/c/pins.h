/* Named pins. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_PINS_H
#define VARVE_C_PINS_H

#include <stddef.h>
#include <stdint.h>

#include "log.h"

#ifdef __cplusplus
extern "C" {
#endif

/* A named, durable offset. Retention keeps the records from it on. The library allocates it. */
typedef struct varve_pin {
  const char* name;
  uint64_t offset;
  int64_t updated_ms;      /* When it was created or last moved. */
  int64_t expire_after_ms; /* 0: never. */
} varve_pin;

enum { VARVE_PIN_KEEP_EXPIRY = -1 };

/* Creates or moves a pin. On return it and all records below it are durable. `name` has 1 to 255
 * bytes and no control characters. Retention ignores the pin once it has not moved for
 * `expire_after_ms`; 0 means never. VARVE_PIN_KEEP_EXPIRY keeps that time, which is 0 for a new pin.
 * A read-only log may set pins if the writer has the setting reader_pins; that syncs no records.
 * Errors: INVALID_ARGUMENT, OFFSET_OUT_OF_RANGE, NO_SPACE, FAILED, READ_ONLY, TIMED_OUT, CLOSED, an
 * errno. */
int varve_pin_set(varve_log* log, const char* name, uint64_t offset, int64_t expire_after_ms);

/* Sets *offset to the pin's, or returns VARVE_NOT_FOUND and leaves *offset unchanged.
 * Errors: CORRUPT, CLOSED, an errno. */
int varve_pin_get(const varve_log* log, const char* name, uint64_t* offset);

/* Durably removes the pin. Succeeds if there is none. Errors: FAILED, READ_ONLY, LOCKED (it is
 * the position of an open named reader), CORRUPT, CLOSED, an errno. */
int varve_pin_remove(varve_log* log, const char* name);

/* `pin` is valid until the visitor returns. The visitor may use the log. It must not call longjmp. */
typedef void (*varve_pin_visitor)(void* context, const varve_pin* pin);

/* Calls `visit` on this thread with each pin, in the order of their names. `context` may be NULL.
 * Errors: CORRUPT, CLOSED, an errno. */
int varve_pin_list(const varve_log* log, varve_pin_visitor visit, void* context);

/* The same without a callback: a copy of all pins. Sets *pins, to NULL on an error.
 * Errors: CORRUPT, CLOSED, an errno. */
typedef struct varve_pins varve_pins;
int varve_log_pins(const varve_log* log, varve_pins** pins);
void varve_pins_free(varve_pins* pins); /* It may be NULL. */

/* The pin at `index`, valid until varve_pins_free; NULL after the last one, or if `pins` is NULL. */
const varve_pin* varve_pins_at(const varve_pins* pins, size_t index);

#ifdef __cplusplus
}
#endif

#endif
