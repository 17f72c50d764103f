"""The parts of trials/handover-power-cuts.py and measure/jump.py, which try adaptive placement on emulated cores."""
