"""Lets the package be imported again after its removal from sys.modules.

Open logs and the compiled module use the classes of the first import, so a later one gets the same
modules. The package imports this before any of them.
"""

import sys

from . import _native

_PREFIX = __name__.removesuffix("_reimport")


def keep_modules() -> None:
    for name, module in sys.modules.copy().items():
        if name.startswith(_PREFIX) and name != __name__:
            _native.MODULES.setdefault(name.removeprefix(_PREFIX), module)


for _name, _module in _native.MODULES.items():
    sys.modules.setdefault(_PREFIX + _name, _module)
