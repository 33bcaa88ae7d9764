"""Types the commands of a `console` block into one shell, and compares what they print with the block.

A command begins with `$ `, and goes on in lines that begin with a space or follow a backslash, up to the `done` of
a loop. It must succeed. In its output

- `...` stands for any text within a line, and a timestamp for any other;
- in a table whose heading is in capitals, the columns may have other widths;
- an index at the beginning of a row, below the heading INDEX, stands for the real one, from then on also in commands.
"""

import contextlib
import os
import re
import select
import shutil
import signal
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from servers import REPOSITORY

MANUAL = REPOSITORY / "Sources/Documentation"
BINARY = Path(os.environ.get("ROOST_BIN", REPOSITORY / ".build/debug/roost")).resolve()
ISOLATED = ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
SILENCE_SECONDS_MAX = 100
TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?Z?")
END = re.compile(rb"\x1e(\d+)\n\Z")


class Example(NamedTuple):
    command: str
    output: str


def blocks(page: Path, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", page.read_text(), re.MULTILINE | re.DOTALL)


def examples(text: str) -> list[Example]:
    found = []
    for part in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]:
        command = re.match(r".*; do\n(?: .*\n)+done.*\n|(?:.*\\\n)*.*\n?", part)[0]
        found.append(Example(command.strip(), part.removeprefix(command)))
    return found


def comparable(output: str) -> str:
    # The status warns of this machine's disk, if that is nearly full.
    output = re.sub(r"^problem .*\n +Free space on its disk.*\n", "", output, flags=re.MULTILINE)
    return TIMESTAMP.sub("TIME", output).rstrip("\n")


class Shell:
    def __init__(self, process: subprocess.Popen, folder: Path) -> None:
        self.process, self.folder = process, folder
        self.indexes: dict[str, str] = {}

    def run(self, command: str) -> str:
        """What it prints, errors too."""
        self.process.stdin.write(f"{{ {command}\n}} </dev/null; printf '\\036%d\\n' $?\n".encode())
        printed = b""
        while not (end := END.search(printed)):
            is_ready = select.select([self.process.stdout], [], [], SILENCE_SECONDS_MAX)[0]
            more = self.process.stdout.read(65536) if is_ready else b""
            assert more, f"no end of: {command}\n{printed.decode()}{self.logs()}"
            printed += more
        assert end[1] == b"0", f"exit code {int(end[1])} of: {command}\n{printed.decode()}{self.logs()}"
        return printed[:end.start()].decode()

    def logs(self) -> str:
        return "".join(f"\n{log}:\n{log.read_text()[-2000:]}" for log in self.folder.glob("*.log"))

    def with_real_indexes(self, text: str) -> str:
        return re.sub(r"(?<![\w.:-])\d+(?![\w-]|[.:]\d)", lambda number: self.indexes.get(number[0], number[0]), text)

    def check(self, text: str) -> None:
        """Runs the examples of a block."""
        for command, expected in examples(text):
            printed = comparable(self.run(self.with_real_indexes(command)))
            if expected.startswith("INDEX"):
                for shown, real in zip(*(re.findall(r"^\S*", rows, re.MULTILINE) for rows in (expected, printed))):
                    if shown.isdigit():
                        self.indexes.setdefault(shown, real)
            wanted = ".*".join(map(re.escape, self.with_real_indexes(comparable(expected)).split("...")))
            if re.match(r"[A-Z]+  ", expected):
                wanted = re.sub(r"(\\ )+", " +", wanted)
            assert re.fullmatch(wanted, printed), f"$ {command}\n{printed}\nwanted:\n{expected}"


@contextlib.contextmanager
def open_shell(folder: Path, *, isolated: bool, **variables: str):
    """A shell with `roost` in its PATH. What it started ends with it. An isolated one has the usual ports to itself."""
    if isolated and (not shutil.which("unshare") or subprocess.run([*ISOLATED, "true"], check=False).returncode):
        pytest.skip("needs root and namespaces of network and processes")
    programs = folder / "bin"
    programs.mkdir(exist_ok=True)
    (programs / "roost").symlink_to(BINARY)
    environment = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(folder), **variables}
    with subprocess.Popen([*(ISOLATED if isolated else []), "bash", "-o", "pipefail"], cwd=folder, env=environment,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0,
                          start_new_session=True) as process:
        try:
            opened = Shell(process, folder)
            if isolated:
                opened.run("ip link set lo up")
            yield opened
        finally:
            os.killpg(process.pid, signal.SIGKILL)
