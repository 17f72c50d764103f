"""The loads of the overview, by name."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from . import retention

MB, RATE, P50, P99 = "MB/s", "records a second", "end to end, p50 ms", "end to end, p99 ms"
CPU, MACHINE_CPU = "broker CPU, µs a record", "machine CPU, µs a record"
CPU_GB, MACHINE_CPU_GB = "broker CPU, s a GB", "machine CPU, s a GB"
DISK, MACHINE_DISK = "broker bytes to disk for each byte", "machine bytes to disk for each byte"
WRITES = "machine disk writes a second, while the load runs"
FLUSHES = "cache flushes among these writes"
SUSTAINED = "sustained MB/s, until the data is on the device"
OVERLAPPED = "sustained MB/s, projected with writeback during the load"
ACK_P99 = "acknowledgement, p99 ms"
COST = (CPU, MACHINE_CPU, DISK, MACHINE_DISK)


@dataclass(frozen=True)
class Load:
    """`mode` is one of `ringlog bench`, `commits` or `java`. All records are sent with acks=all."""
    mode: str
    options: tuple[str, ...] = ()
    partitions: int = 1
    idle_partitions: int = 0
    producers: int = 1
    # For `e2e`, the consumers that each read everything. For `commits`, the groups that commit.
    groups: int = 1
    replicas: int = 1
    has_tls: bool = False
    # The value of ringlog.durability. Kafka keeps its default, which equals `write`.
    durability: str = "fsync"
    has_retention: bool = False

    @property
    def has_floor(self) -> bool:
        """The floor always syncs, deletes nothing, and implements only as much of the protocol as `ringlog bench` needs."""
        return self.mode != "java" and self.durability == "fsync" and not self.has_retention

    def topic_settings(self, kind: str) -> list[str]:
        durability = [f"ringlog.durability={self.durability}"] if kind != "kafka" and self.durability != "fsync" else []
        return [*durability, *(retention.TOPIC_SETTINGS if self.has_retention else ())]


@dataclass(frozen=True)
class Row:
    name: str
    what: str
    load: Load
    figures: tuple[str, ...]
    # The row whose CPU time this one is compared with. Both run in the same rounds.
    base: str = ""


SPREAD = ("--keyed", "--batches-per-request", "64", "--idempotence", "--record-size", "512")
FULL_SPEED = Load("produce", (*SPREAD, "--batch-size", "4096"), partitions=100, producers=8)
STEADY = Load("e2e", (*SPREAD, "--rate", "10000"), partitions=100, producers=8)
LARGE = Load("produce", ("--batch-size", "65536", "--batches-per-request", "6", "--idempotence"), partitions=6)
SINGLE = Load("e2e", ("--rate", "1000", "--record-size", "200", "--linger-ms", "0"))
COMMITS = Load("commits", ("--clients", "64"), groups=10_000)

USUAL = (
    Row("spread-1000", "1,000 partitions, 4 KB batches, full speed", replace(FULL_SPEED, partitions=1000), (MB, *COST)),
    Row("spread-100", "100 partitions, 4 KB batches, full speed", FULL_SPEED, (MB, *COST)),
    Row("steady-100", "100 partitions, 10,000 records/s, a consumer", STEADY, (P50, P99, *COST, WRITES)),
    Row("large-batches", "6 partitions, 64 KB batches, full speed", LARGE, (MB, *COST)),
    Row("single-records", "1,000 single records/s, a consumer", SINGLE, (P50, P99, *COST)),
    Row("idle-3000", "1,000 single records/s beside 3,000 idle partitions", replace(SINGLE, idle_partitions=3000),
        (CPU, MACHINE_CPU), base="single-records"),
    Row("replicas-3", "3 replicas, 100 partitions, 10,000 records/s, a consumer; all brokers", replace(STEADY, replicas=3),
        (RATE, P50, P99, *COST)),
    Row("commits", "offset commits, 64 clients, 10,000 groups; each is a record", COMMITS, (RATE, CPU, MACHINE_CPU)),
    Row("consume-tls", "consume cached records over TLS", Load("consume", ("--repeat",), partitions=6, has_tls=True),
        (MB, CPU_GB, MACHINE_CPU_GB)),
)


def tenfold(base: str, dimension: str) -> Row:
    row = next(row for row in USUAL if row.name == base)
    count = 10 * getattr(row.load, dimension)
    what = f"{base} with {count:,} {dimension}"
    if (dimension, row.load.mode) == ("groups", "e2e"):
        what = f"{base} with {count} consumers that each read everything; each delivery is a record"
    figures = tuple(figure for figure in row.figures if figure not in (DISK, MACHINE_DISK) or dimension != "groups")
    return Row(f"{base}-{dimension}-x10", what, replace(row.load, **{dimension: count}), figures, base)


SCALED = (tenfold("spread-100", "partitions"), tenfold("spread-100", "producers"), tenfold("steady-100", "partitions"),
          tenfold("steady-100", "producers"), tenfold("steady-100", "groups"), tenfold("commits", "groups"))
JAVA = Row("java-100", "Java clients with their defaults, 100 partitions, 10,000 records/s, a consumer",
           Load("java", ("10000",), partitions=100, producers=4), (RATE, P50, P99, *COST, WRITES, FLUSHES))
LARGE_WRITE = replace(LARGE, producers=4, durability="write")
OPTIONAL = (
    Row("large-4", "6 partitions, 64 KB batches, four producers, full speed", replace(LARGE, producers=4), (MB, ACK_P99, *COST)),
    Row("large-4-write", "large-4 with ringlog.durability=write", LARGE_WRITE, (MB, ACK_P99, *COST)),
    Row("spread-1000-write", "spread-1000 with ringlog.durability=write",
        replace(FULL_SPEED, partitions=1000, durability="write"), (MB, *COST)),
    Row("retention", "large-4-write in one long turn, while retention deletes segments", replace(LARGE_WRITE, has_retention=True),
        (SUSTAINED, MB, ACK_P99, *COST, WRITES)),
)
ALL = (*USUAL, *SCALED, JAVA, *OPTIONAL)
# What --server-table selects.
SERVER_TABLE = ("java-100", "steady-100", "replicas-3", "spread-100", "spread-1000", "large-4", "large-4-write",
                "spread-1000-write", "single-records", "retention")
SERVER_SHARDS = "1,2:adaptive,8:adaptive,32:adaptive,32"


def selected(names: Sequence[str], scale: bool) -> list[Row]:
    """The rows with these names and their bases. Each row follows its base."""
    wanted = {*names, *(row.base for row in ALL if row.name in names)}
    wanted |= {row.name for row in SCALED if scale and row.base in wanted}
    return [row for group in groups([row for row in ALL if row.name in wanted]) for row in group]


def on_cloud_volume(row: Row) -> Row:
    """The row with the figures that show whether a volume is enough."""
    first = {"produce": (SUSTAINED, OVERLAPPED), "e2e": (RATE,)}.get(row.load.mode, ())
    return row if row.load.mode == "consume" else replace(row, figures=tuple(dict.fromkeys((*first, *row.figures, WRITES))))


def groups(rows: Sequence[Row]) -> list[list[Row]]:
    """Each base with the rows that are compared with it."""
    return [[base, *(row for row in rows if row.base == base.name)] for base in rows if not base.base]


def topics(row: Row) -> dict[str, int]:
    """The partitions by topic. `ringlog bench` derives the name of the idle topic."""
    idle = {f"{row.name}-idle": row.load.idle_partitions} if row.load.idle_partitions else {}
    return {row.name: row.load.partitions, **idle}
