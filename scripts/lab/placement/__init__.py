"""The parts of handover-power-cuts.py and measure-jump.py, which try adaptive placement on emulated cores."""
