"""Checks that a program of the single header links no feature that it does not use."""

import re
import subprocess

FEATURES = set("Cleaner Compactor KeyMap KeyGuard KeyScan JournalMember JournalStore RingWriter "
               "AsyncAppends CompletionQueue Replica ReplicaWriter".split())


def features_in(file, optimized):
    """The features that have a member in that object file or program."""
    names = subprocess.check_output(["nm", "--demangle", file], text=True)
    # An optimizer merges equal instances of a template, and any one of them gives the name.
    replaced = optimized
    while replaced:
        names, replaced = re.subn(r"<[^<>\n]*>", "", names)
    return {name for name in FEATURES if f"detail::{name}::" in names}


def check_no_feature(implementation, program, optimized=False):
    if missing := FEATURES - features_in(implementation, optimized):
        raise AssertionError(f"{sorted(missing)} do not exist")
    if linked := features_in(program, optimized):
        raise AssertionError(f"{sorted(linked)} are linked")
