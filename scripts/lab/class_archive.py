"""Archives the classes that Kafka and its tools load. Each JVM that maps the archive starts with half the CPU time."""

import argparse
import subprocess
import tempfile
from pathlib import Path

from .kafka import CLASS_ARCHIVE, SMALL_JVM
from .node import Node


def loaded_classes(jars: Path, home: Path) -> list[str]:
    """Runs a broker and one tool, and returns the lines of their class lists."""
    node = Node(str(home), Path("ringlog"), [jars])
    node.jvm = (*SMALL_JVM, f"-XX:DumpLoadedClassList={home}/%p.classes")
    try:
        node.start("kafka")
        tool = node.java("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", node.address, "--create", "--topic", "t")
        subprocess.run(tool, check=True)
        node.stop()
    finally:
        node.kill()
    lines = (line for path in sorted(home.glob("*.classes")) for line in path.read_text().splitlines())
    # Newer JVMs number the classes of each list. Only classes of custom loaders need these numbers.
    return list(dict.fromkeys(line.partition(" id: ")[0] for line in lines if " source: " not in line))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jars", type=Path, help="the directory with Kafka's jars, which also gets the archive")
    jars = parser.parse_args().jars.absolute()
    (jars / CLASS_ARCHIVE).unlink(missing_ok=True)
    with tempfile.TemporaryDirectory(dir=jars) as name:
        home = Path(name)
        (home / "list").write_text("".join(f"{line}\n" for line in loaded_classes(jars, home)))
        subprocess.run(["java", "-Xshare:dump", f"-XX:SharedClassListFile={home / 'list'}",
                        f"-XX:SharedArchiveFile={home / CLASS_ARCHIVE}", "-cp", f"{jars}/*"], check=True)
        (home / CLASS_ARCHIVE).rename(jars / CLASS_ARCHIVE)


if __name__ == "__main__":
    main()
