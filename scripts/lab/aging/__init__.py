"""The parts of scripts/aging.py. `trial` runs the long form, and `short` runs the form for CI."""
