"""Runs scenarios, round by round."""

import itertools
import sys
from dataclasses import dataclass, replace

from lab import Failed

from . import machine, rounds, summary, unloaded
from .brokers import CONTESTANTS
from .loads import Length, LoadFailed, Partitions, Produce
from .rounds import Run
from .scenarios import BENCH, FLOOR, NONE, SATURATION

# The highest rates, for loads with a fraction of them.
SATURATION_FIGURE = "produce records/s"


@dataclass
class Session:
    """The shared state of all runs."""
    folder: object
    # The tools by driver, and the floor. `ringlog bench` is always included, because it also warms the brokers up.
    tools: dict
    # The selected drivers.
    drivers: tuple
    rounds: int
    length: Length
    # The length of the warm-up before each run, on the same broker.
    warm_up: int
    repeats: int
    limits: machine.Limits

    def __post_init__(self):
        self.runs = []
        self.topics = itertools.count()

    def carry_out(self, scenario):
        """Runs all rounds of a scenario, and adds the results to `runs`."""
        for driver in scenario.drivers:
            if driver not in self.drivers:
                continue
            for number, contestant in rounds.in_turns(self.rounds, scenario.contestants):
                def attempt(number=number, contestant=contestant):
                    run = self.attempt(Run(scenario.name, driver, contestant, number), scenario.load)
                    tell(run)
                    return run
                self.runs += rounds.attempts(attempt, self.repeats)

    def attempt(self, run, load):
        """Runs a load on a new broker, between two probes."""
        try:
            load = self.rated(load, run.driver)
            tool = FLOOR if run.contestant == FLOOR else run.driver
            with CONTESTANTS[run.contestant](self.folder) as broker:
                topic = self.topic()
                self.make_warm(load, broker, tool, topic)
                before = machine.probe(self.folder)
                watch = machine.NoiseWatch()
                run.figures = self.perform(load, broker, tool, topic)
                noise = watch.noise()
                broker.settle()
                after = machine.probe(self.folder)
        except (LoadFailed, Failed) as failure:
            run.failed = str(failure)
            return run
        run.busy = machine.why_busy(before, noise, after, self.limits)
        run.machine = machine.as_json(before, noise, after)
        return run

    def rated(self, load, driver):
        """The rate of a load, as a fraction of Kafka's highest rate with the same tool."""
        if not isinstance(load, Produce) or not load.share:
            return load
        saturation = summary.spread_of(self.runs, SATURATION, driver, "kafka", SATURATION_FIGURE)
        if saturation is None:
            raise LoadFailed(f"Kafka's saturation is not known: {SATURATION} failed")
        return replace(load, rate=round(saturation.median * load.share))

    def make_warm(self, load, broker, tool, topic):
        if tool in (NONE, FLOOR):
            return
        # The first append to a partition is expensive, so reuse the topic. Other loads, and Kafka's tools, need their
        # own topic.
        same = tool == BENCH and isinstance(load, Produce)
        self.tools[BENCH].warm_up(load, broker, self.warm_up, topic if same else self.topic())
        broker.settle()

    def perform(self, load, broker, tool, topic):
        figures = self.tools[tool].run(load, broker, self.length, topic)
        if isinstance(load, Partitions):
            figures.update(unloaded.restart(broker))
        return figures

    def topic(self):
        return f"vs-{next(self.topics)}"


def tell(run):
    state = run.failed.splitlines()[0] if run.failed else "busy: " + ", ".join(run.busy) if run.busy else "quiet"
    told = ", ".join(f"{name} {summary.digits(value)}" for name, value in list(run.figures.items())[:6])
    print(f"{run.scenario} ({run.driver}) round {run.round} {run.contestant}: {told} [{state}]", file=sys.stderr, flush=True)
