/* The library's threads and its signal handler. Part of varve/c.h, whose rules apply. */
#ifndef VARVE_C_EMBEDDING_H
#define VARVE_C_EMBEDDING_H

#ifdef __cplusplus
extern "C" {
#endif

/* `name` is that of the calling thread, such as "varve-record". */
typedef void (*varve_thread_hook)(void* context, const char* name);

/* Each thread that the library starts from now on calls `hook` before its work, for example to set
 * its own cores and priority. NULL removes the hook. The hook may run on several threads at once, and
 * must not call the library. A thread that was started earlier may still call the previous hook.
 * Errors: -ENOMEM. */
int varve_set_thread_hook(varve_thread_hook hook, void* context);

/* Puts the library's SIGBUS handler in front of the current one, which then gets every SIGBUS that is
 * not about a log. Call it after installing a crash reporter, and not in a signal handler.
 * Errors: INVALID_ARGUMENT (it has seen 16 different handlers). */
int varve_restore_sigbus_handler(void);

#ifdef __cplusplus
}
#endif

#endif
