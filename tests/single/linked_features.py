"""Checks that a program of the single header links no feature that it does not use."""

import re
import subprocess

FEATURES = set("Cleaner Compactor KeyMap KeyGuard KeyScan JournalMember JournalStore RingWriter "
               "AsyncAppends CompletionQueue Replica ReplicaWriter".split())


def features_in(file):
    """The features that have a member in that object file or program."""
    names = subprocess.check_output(["nm", "--demangle", file], text=True)
    # An optimizer merges equal instances of a template, and any one of them gives the name.
    replaced = 1
    while replaced:
        names, replaced = re.subn(r"<[^<>\n]*>", "", names)
    return FEATURES & set(re.findall(r"detail::(\w+)::", names))


def check_no_feature(implementation, program):
    if missing := FEATURES - features_in(implementation):
        raise AssertionError(f"{sorted(missing)} do not exist")
    if linked := features_in(program):
        raise AssertionError(f"{sorted(linked)} are linked")
