"""The overview as Markdown."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import median

from .. import markdown
from ..rounds import Run
from ..summary import digits
from .contest import COLD, KINDS
from .rows import CPU, Row
from .shards import Shards
from .sites import BASELINE, EPOLL

NOT_MEASURED, NOT_STEADY = "not measured", "Kafka not steady"
COLUMNS = ("load", "figure", "Kafka", "Ringlog", "Ringlog / Kafka", "floor", "Ringlog / floor")
OPTIONAL_COLUMNS = {EPOLL: ("on epoll", "on epoll / Ringlog"), BASELINE: ("baseline", "baseline / Ringlog")}


@dataclass(frozen=True)
class Cell:
    value: float
    is_busy: bool
    is_cold: bool


def document(facts: Sequence[str], rows: Sequence[Row], runs: Sequence[Run], notes: Mapping[str, str]) -> str:
    runs = [run for run in runs if run.scenario in {row.name for row in rows}]
    lines = ["# Ringlog beside Apache Kafka: overview", "", *(f"- {fact}" for fact in facts)]
    if any(run.busy and not run.discarded for run in runs):
        lines.append(f"- {markdown.BUSY} marks figures from a busy machine; results.json has the reasons")
    others = {kind: names for kind, names in OPTIONAL_COLUMNS.items() if any(run.contestant == kind for run in runs)}
    others |= {run.contestant: (run.contestant, f"{run.contestant} / Ringlog") for run in runs if Shards.of(run.contestant)}
    kinds, columns = [*KINDS, *others], [*COLUMNS, *(column for names in others.values() for column in names)]
    lines += ["", markdown.line(columns), markdown.line(["---"] * 2 + ["--:"] * (len(columns) - 2))]
    for row in rows:
        title = f"`{row.name}`: {row.what}"
        for figure in row.figures:
            lines.append(line(title, figure, [cell(runs, row.name, kind, figure) for kind in kinds]))
            title = ""
        if row.base:
            times = [divided(cell(runs, row.name, kind, CPU), cell(runs, row.base, kind, CPU)) for kind in kinds]
            lines.append(line("", f"broker CPU, times that of `{row.base}`", times))
    for reference, name in (("kafka", "Kafka"), ("1-shards-even", "one shard"), ("floor", "the floor")):
        lines += shard_ratios(rows, runs, reference, name)
    if notes:
        lines += ["", "## Kafka's CPU time in the warm-up", "", *(f"- `{name}`: {note}" for name, note in notes.items())]
    return "\n".join([*lines, *markdown.failures(runs), ""])


def shard_ratios(rows: Sequence[Row], runs: Sequence[Run], reference: str, name: str) -> list[str]:
    """A section that divides each number of shards by one contestant. Empty if either is missing."""
    kinds = [kind for kind in dict.fromkeys(run.contestant for run in runs) if Shards.of(kind) and kind != reference]
    lines = []
    for row in rows:
        for figure in row.figures:
            ratios = [divided(cell(runs, row.name, kind, figure), cell(runs, row.name, reference, figure)) for kind in kinds]
            if any(ratios):
                lines.append(markdown.line([f"`{row.name}`", figure, *map(ratio_text, ratios)]))
    head = [markdown.line(["load", "figure", *kinds]), markdown.line(["---"] * 2 + ["--:"] * len(kinds))]
    return ["", f"## Shards, divided by {name}", "", *head, *lines] if lines else []


def cell(runs: Sequence[Run], name: str, kind: str, figure: str) -> Cell | None:
    """The median of the rounds."""
    valid = [run for run in runs if (run.scenario, run.contestant) == (name, kind) and figure in run.figures
             and not run.failed and not run.discarded]
    if not valid:
        return None
    return Cell(median(run.figures[figure] for run in valid), any(run.busy for run in valid), valid[0].driver == COLD)


def divided(one: Cell | None, other: Cell | None) -> Cell | None:
    if one is None or other is None or other.value <= 0:
        return None
    return Cell(one.value / other.value, one.is_busy or other.is_busy, one.is_cold or other.is_cold)


def line(title: str, figure: str, cells: Sequence[Cell | None]) -> str:
    kafka, ringlog, floor, *others = cells
    more = [text(it) for one in others for it in (one, divided(one, ringlog))]
    ratio = divided(ringlog, kafka)
    return str(markdown.line([title, figure, text(kafka), text(ringlog), ratio_text(ratio),
                              text(floor), text(divided(ringlog, floor)), *more]))


def ratio_text(ratio: Cell | None) -> str:
    return NOT_STEADY if ratio and ratio.is_cold else text(ratio)


def text(cell: Cell | None) -> str:
    return NOT_MEASURED if cell is None else f"{digits(cell.value)}{markdown.BUSY * cell.is_busy}"
