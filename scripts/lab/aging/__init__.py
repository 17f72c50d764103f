"""The parts of scripts/trials/aging.py. `trial` runs the long form, and `short` runs the form for CI."""
