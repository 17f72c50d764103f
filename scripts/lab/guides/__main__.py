"""Runs the commands in guides of the manual, and compares their output with the output that the guides show."""

import argparse
import shlex
import sys
import tempfile
from itertools import takewhile
from pathlib import Path

from .markup import Command, Example, File, Step, matches, steps
from .shell import Shell, can_isolate

CANNOT_ISOLATE = 77


def run_command(shell: Shell, command: Command, is_verbose: bool) -> str | None:
    status, output = shell.run(f"start_broker {command.text}" if command.starts_broker else command.text)
    if is_verbose:
        print(f"$ {command.text}\n{output}", end="", flush=True)
    if status != command.exit_status:
        return f"exit status {status} of: {command.text}\n{output}"
    if command.output is not None and not matches(command.output, output.splitlines(), command.numbers_vary):
        return f"the guide shows other output for: {command.text}\n{output}"
    return None


def check_syntax(shell: Shell, example: Example) -> str | None:
    """With --help at its end, the binary parses a command line and does nothing else."""
    if not example.text.lstrip().removeprefix("sudo ").startswith("ringlog "):
        return None
    words = shlex.split(example.text, comments=True)
    words = list(takewhile(lambda it: it[:1] not in ("|", ">", "<", "&", ";"), words[words.index("ringlog") :]))
    status, output = shell.run(shlex.join([*words, "--help"]))
    return None if status == 0 else f"the binary rejects: {example.text}\n{output}"


def run_step(shell: Shell, step: Step, is_verbose: bool) -> str | None:
    """Returns what went wrong."""
    match step:
        case Command():
            return run_command(shell, step, is_verbose)
        case Example():
            return check_syntax(shell, step)
        case File():
            path = shell.directory / step.name
            if not path.resolve().is_relative_to(shell.directory):
                return f"{step.name} is outside of the guide's directory"
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("a" if step.is_appended else "w") as file:
                file.write(step.text)
            return None


def run_guide(guide: Path, ringlog: Path, is_verbose: bool) -> bool:
    with tempfile.TemporaryDirectory(prefix="guide-", ignore_cleanup_errors=True) as home:
        shell = Shell(Path(home).resolve(), ringlog)
        try:
            for step in steps(guide.read_text()):
                if failure := run_step(shell, step, is_verbose):
                    print(f"{guide}:{step.line}: {failure}", file=sys.stderr)
                    return False
        finally:
            shell.close()
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("guides", nargs="+", type=Path, metavar="GUIDE")
    parser.add_argument("--ringlog", type=Path, default=Path("target/debug/ringlog"), help="the binary")
    parser.add_argument("--verbose", action="store_true", help="print each command with its output")
    options = parser.parse_args()
    if not can_isolate():
        print("cannot create namespaces with unshare", file=sys.stderr)
        return CANNOT_ISOLATE
    results = [run_guide(it, options.ringlog.resolve(), options.verbose) for it in options.guides]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
