"""The command line of vs-kafka.sh."""

import argparse
import json
import resource
import signal
import subprocess
import sys
from pathlib import Path

from lab import cloud_volume

from . import java_tools, kafka_jars, machine, payload, report
from .bench import Bench
from .brokers import Kafka, Ringlog
from .floor import Floor
from .loads import Length
from .overview import contest, retention, rows, shards, sites, table, turn
from .scenarios import BENCH, FLOOR, JAVA, NONE, NoSuchScenario, scenarios, selected
from .session import Session
from .unloaded import Unloaded

ROOT = Path(__file__).resolve().parents[2]
OUT = ROOT / "target" / "vs-kafka"
DRIVERS = {"bench": BENCH, "java": JAVA}
SCENARIO_DEFAULTS = {"rounds": 5, "seconds": 10, "warm_up": 10, "repeats": 3, "drivers": list(DRIVERS), "cold_gb": 5}
OVERVIEW_DEFAULTS = {"rounds": 3, "seconds": 2, "warm_up": 0, "repeats": 0}


def arguments():
    parser = argparse.ArgumentParser(
        prog="scripts/vs-kafka.sh", description="Compares Ringlog with Apache Kafka, in alternating rounds of the same loads.",
        epilog="Maven downloads Kafka (the newest 4.x, or KAFKA_VERSION), unless KAFKA_HOME names its directory, or KAFKA_JARS "
               "that of its jars. The overview takes about 15 minutes, and --all takes hours. Where two defaults are given, "
               "the first is that of the overview.")
    parser.add_argument("--list", action="store_true", help="print the rows of the overview, and all other scenarios")
    parser.add_argument("--only", metavar="NAME,...", type=words, default=[], help="run only these rows or scenarios "
                        "[the overview]")
    parser.add_argument("--all", action="store_true", help="run all scenarios that are not in the overview")
    parser.add_argument("--scale", action="store_true",
                        help="add rows with 10 times the partitions, producers and consumer groups to the overview")
    parser.add_argument("--without", metavar="kafka,floor", type=words, default=[], help="leave these out of the overview")
    parser.add_argument("--epoll", action="store_true", help="add Ringlog with ringlog.io=epoll to the overview")
    parser.add_argument("--baseline", metavar="FILE", type=program, help="add another ringlog binary to the overview")
    parser.add_argument("--shards", metavar="N[:adaptive],...", type=shards.kinds, default=[],
                        help="add Ringlog with these numbers of shards to the overview; missing cores are emulated, and "
                        "a plain number means ringlog.placement=even")
    parser.add_argument("--server-table", action="store_true", help=f"run {', '.join(rows.SERVER_TABLE)} with --shards "
                        f"{rows.SERVER_SHARDS}, which takes hours; --only and --shards replace these choices")
    parser.add_argument("--retention-seconds", metavar="N", type=positive, default=retention.SECONDS,
                        help=f"the length of the one turn of the row retention [{retention.SECONDS}]")
    parser.add_argument("--cloud-volume", action="store_true", help="give each broker of the overview an emulated volume with "
                        "3,000 IOPS, 125 MB/s and 1 ms of latency; needs root")
    parser.add_argument("--rounds", metavar="N", type=positive, help="the number of rounds [3; 5]")
    parser.add_argument("--seconds", metavar="N", type=positive, help="the length of each measurement in seconds [2; 10]")
    parser.add_argument("--warm-up", metavar="N", type=positive, help="the length of the warm-up in seconds, for Kafka's JVM: "
                        "the least before each row of the overview, or that before each other run [one run; 10]")
    parser.add_argument("--warm-up-max", metavar="N", type=positive, default=90, help="the seconds after which the overview "
                        "stops waiting for Kafka's CPU time to be steady, for each broker of a cluster [90]")
    parser.add_argument("--drivers", metavar="bench,java", type=words,
                        help="generate the loads with ringlog bench, with Kafka's own tools, or with both; not for the "
                        "overview, so it implies --all without --only [both]")
    parser.add_argument("--repeats", metavar="N", type=int,
                        help="how often to repeat a run if the machine was busy, before the result is marked [0; 3]")
    parser.add_argument("--fdatasync-ms", metavar="MS", type=float, default=machine.Limits.fdatasync_ms,
                        help="the machine counts as busy if the median write with fdatasync takes longer [0.2]")
    parser.add_argument("--cold-gb", metavar="N", type=positive,
                        help="the size of the backlog for the cold consumer in GB; it implies --all without --only [5]")
    parser.add_argument("--broker", metavar="FILE", type=Path, help="the ringlog binary to measure, and to measure with "
                        "[builds target/dist/ringlog]")
    parser.add_argument("--floor", metavar="FILE", type=Path, help="the binary of benches/floor.rs [builds it]")
    parser.add_argument("--out", metavar="DIR", type=Path, default=OUT,
                        help=f"the directory for results and data [{OUT.relative_to(ROOT)}]")
    given = parser.parse_args()
    if given.server_table:
        given.only, given.shards = given.only or list(rows.SERVER_TABLE), given.shards or shards.kinds(rows.SERVER_SHARDS)
    return given


def words(text):
    return text.split(",")


def program(text: str) -> Path:
    if not Path(text).is_file():
        raise argparse.ArgumentTypeError(f"{text} is not a file")
    return Path(text).resolve()


def positive(text):
    number = int(text)
    if number < 1:
        raise argparse.ArgumentTypeError("give a number above 0")
    return number


def main():
    given = arguments()
    options, overview = with_defaults(given, SCENARIO_DEFAULTS), with_defaults(given, OVERVIEW_DEFAULTS)
    if not set(given.without) <= {"kafka", "floor"}:
        sys.exit(f"--without {','.join(given.without)}: there are kafka, floor")
    try:
        chosen_rows, chosen = choice(given, scenarios(options.cold_gb))
        drivers = [NONE, *(DRIVERS[name] for name in options.drivers)]
    except NoSuchScenario as wrong:
        sys.exit(f"--only {wrong}, {', '.join(row.name for row in rows.ALL)}")
    except KeyError as wrong:
        sys.exit(f"--drivers {wrong}: there are {', '.join(DRIVERS)}")
    if options.list:
        print("\n".join(f"{each.name:18} {each.what}" for each in [*chosen_rows, *chosen]))
        return
    if given.cloud_volume:
        if chosen:
            sys.exit(f"--cloud-volume works only with rows of the overview, and {chosen[0].name} is another scenario")
        chosen_rows = [rows.on_cloud_volume(row) for row in chosen_rows]
    run(options, chosen, drivers, overview, chosen_rows)


def with_defaults(given, defaults):
    return argparse.Namespace(**vars(given) | {name: value for name, value in defaults.items() if getattr(given, name) is None})


def choice(given, everything):
    """The rows of the overview to run, and the other scenarios."""
    row_names = [row.name for row in rows.ALL]
    if given.only:
        others = [name for name in given.only if name not in row_names]
        named = selected(everything, others) if others else []
        return rows.selected(given.only, given.scale), everything if given.all else named
    wants_all = given.all or given.drivers or given.cold_gb
    if given.list and not wants_all:
        return rows.selected(row_names, True), everything
    usual = [] if wants_all and not given.scale else [row.name for row in rows.USUAL]
    return rows.selected(usual, given.scale), everything if wants_all else []


def run(options, chosen, drivers, overview, chosen_rows):
    # Handle SIGTERM like Ctrl-C, so that no broker keeps running.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    data = options.out / "data"
    data.mkdir(parents=True, exist_ok=True)
    session = prepared(options, data, drivers, chosen)
    about = facts(options) if chosen else facts(options)[:2]
    about += overview_facts(overview) if chosen_rows else []
    told = report.Report(about, {each.name: each.what for each in [*chosen_rows, *chosen]}, session.runs)
    try:
        if chosen_rows:
            run_overview(overview, chosen_rows, data, told)
        for scenario in chosen:
            session.carry_out(scenario)
            report.write(told, options.out)
    except KeyboardInterrupt:
        sys.exit(f"interrupted: the results so far are in {options.out}")
    if chosen:
        print((options.out / "table.md").read_text())
    print(f"{options.out}/table.md, index.html and results.json have the results", file=sys.stderr)


def run_overview(options, chosen, data, told):
    floor = (options.floor or built_floor()).resolve()
    programs = sites.Programs(Ringlog.binary, floor, Path(Kafka.classpath).parent, options.baseline)
    kinds = [kind for kind in contest.KINDS if kind not in options.without] + [sites.EPOLL] * options.epoll
    kinds += [sites.BASELINE] if options.baseline else []
    kinds += options.shards
    plan = contest.Plan(kinds, options.rounds, options.seconds,
                        options.warm_up, options.warm_up_max, options.repeats, machine.Limits(fdatasync_ms=options.fdatasync_ms),
                        options.cloud_volume, options.retention_seconds)
    session = contest.Contest(plan, programs, data, told.runs)
    path = options.out / "overview.md"
    more = volume_facts(data) if options.cloud_volume else []
    if any(row.load.durability == "write" for row in chosen):
        more.append("With ringlog.durability=write, Ringlog also answers without a sync; those rows have no floor")
    if any(row.load.has_retention for row in chosen):
        more.append(f"The row retention has one turn of {options.retention_seconds} s, which fails unless each partition "
                    "deletes a segment")
    for row in chosen:
        if (run_up := contest.run_up_seconds(row, kinds)) > turn.RUN_UP_SECONDS:
            more.append(f"The row {row.name} is measured for {turn.measured_seconds(run_up, options.seconds)} s, "
                        f"after a run-up of {run_up} s")
    told.facts.extend(more)
    about = told.facts[:2] + overview_facts(options) + more

    def write():
        report.write(told, options.out)
        path.write_text(table.document(about, chosen, told.runs, session.notes), "utf-8")

    write()
    session.carry_out(chosen, write)
    print(path.read_text("utf-8"))
    print(f"{path} has this table", file=sys.stderr)


def overview_facts(options):
    return [f"The overview has medians of {options.rounds} rounds in turns, {options.seconds} s each, on brokers that keep "
            "running; brokers and loads share the machine",
            "Its records have acks=all, which Ringlog and the floor answer after a sync, and Kafka without one",
            "Its floor is a bare server that makes only the necessary system calls for the same load",
            "Machine CPU includes the load generator and the kernel's threads; machine bytes are those of the block device"]


def volume_facts(data: Path) -> list[str]:
    with sites.home_in(data, "check") as home, cloud_volume.mounted(home / "disk") as volume:
        check = f"The volume's {cloud_volume.check(volume)}"
    print(check, file=sys.stderr)
    return ["Each broker has its own emulated cloud volume with 3,000 IOPS, 125 MB/s and 1 ms of latency; machine bytes and "
            "disk writes are the sums over a contestant's volumes", check]


def prepared(options, data, drivers, chosen):
    """Prepares both brokers and everything that they need."""
    open_files()
    Ringlog.binary = (options.broker or built()).resolve()
    try:
        Kafka.classpath = kafka_jars.classpath(options.out / "kafka")
    except kafka_jars.NoKafka as reason:
        sys.exit(str(reason))
    records = payload.write(options.out / "payload.txt").resolve()
    tools = {BENCH: Bench(Ringlog.binary, records), JAVA: java_tools.JavaTools(Kafka.classpath, records), NONE: Unloaded()}
    if any(FLOOR in each.contestants for each in chosen):
        tools[FLOOR] = Floor((options.floor or built_floor()).resolve())
    return Session(data, tools, tuple(drivers), options.rounds, Length(1, options.seconds), options.warm_up, options.repeats,
                   machine.Limits(fdatasync_ms=options.fdatasync_ms))


def built():
    subprocess.run(["cargo", "build", "--profile", "dist"], cwd=ROOT, check=True)
    return ROOT / "target" / "dist" / "ringlog"


def built_floor():
    """Builds the floor benchmark. Its path has a hash, so cargo must report it."""
    told = subprocess.run(["cargo", "bench", "--bench", "floor", "--profile", "counted", "--no-run",
                           "--message-format", "json"], cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout
    artifacts = map(json.loads, told.splitlines())
    return next(Path(each["executable"]) for each in artifacts if each.get("target", {}).get("name") == "floor")


def open_files():
    """Raises the limit of open files, which the brokers inherit."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def facts(options):
    version = subprocess.run([Ringlog.binary, "--version"], check=True, capture_output=True, text=True).stdout.strip()
    java = subprocess.run(["java", "-version"], check=True, capture_output=True, text=True).stderr.splitlines()[0]
    return [machine.description(), f"{version}; Apache Kafka {kafka_jars.version(Kafka.classpath)} on {java}",
            f"{options.rounds} rounds in turns, each broker on an empty directory and after {options.warm_up} s of load, "
            f"{options.seconds} s measured; brokers and loads share the machine",
            "Ringlog answers acks=all after a sync, Kafka without one, unless it says flush.messages=1",
            "Floor is what a process without a broker spends on the same bytes"]


if __name__ == "__main__":
    main()
