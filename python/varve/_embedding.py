"""The library's signal handler."""

from . import _native


def restore_sigbus_handler() -> None:
    """Puts varve's SIGBUS handler in front of the current one, which gets all other faults.

    Call it after faulthandler.enable() or disable(), or after installing another crash reporter.

    Raises Code.INVALID_ARGUMENT once it has seen 16 different handlers.
    """
    _native.restore_sigbus_handler()
