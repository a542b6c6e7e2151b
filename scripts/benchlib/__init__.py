"""The parts of scripts/bench.py: targets, sampling and reports."""
