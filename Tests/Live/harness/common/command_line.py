"""Commands at a terminal, and the locks that they hold."""

import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios
from collections.abc import Iterator

import pytest
import requests

from harness.servers import Server
from harness.waiting import eventually

ESCAPES = re.compile(r"\x1b\[[?0-9;]*[A-Za-z]")


class Terminal:
    """A command on a pty of its own, as the leader of a session."""

    def __init__(self, words: list[str], server: Server, **variables: str) -> None:
        environment = dict(os.environ, ROOST_HTTP_ADDR=server.http, TERM="xterm", **variables)
        environment.pop("NO_COLOR", None) if "NO_COLOR" not in variables else None
        self.master, self.slave = pty.openpty()
        self.resize(24, 100)
        self.before = termios.tcgetattr(self.slave)
        self.output = b""

        def own_terminal() -> None:
            os.setsid()
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)
            # As a login has it, also where the tests run in the background.
            for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT):
                signal.signal(number, signal.SIG_DFL)
        self.process = subprocess.Popen(
            words, stdin=self.slave, stdout=self.slave, stderr=self.slave, env=environment,
            preexec_fn=own_terminal)

    def resize(self, rows: int, columns: int) -> None:
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def read(self) -> str:
        while select.select([self.master], [], [], 0)[0]:
            self.output += os.read(self.master, 65536)
        return self.output.decode(errors="replace")

    def shows(self, text: str, seconds: float = 20) -> str:
        return eventually(lambda: text in ESCAPES.sub("", self.read()) and self.read(), seconds,
                          f"the terminal shows {text!r}: {self.output[-500:]!r}")

    def press(self, keys: bytes) -> None:
        os.write(self.master, keys)

    def ended(self, seconds: float = 10) -> int:
        code = self.process.wait(seconds)
        self.read()
        return code

    def is_as_it_was(self) -> bool:
        modes = termios.tcgetattr(self.slave) == self.before
        text = self.output.decode(errors="replace")
        cursor = text.rfind("\x1b[?25h") > text.rfind("\x1b[?25l")
        screen = text.count("\x1b[?1049h") == text.count("\x1b[?1049l") == 1
        return modes and cursor and screen

    def close(self) -> None:
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        os.close(self.master)
        os.close(self.slave)


def answered(words: list, server: Server, *answers: str) -> tuple[int, str]:
    """Runs a command at a terminal, and types each answer after its question. Returns the exit code and the screen."""
    screen = Terminal([str(word) for word in words], server)
    try:
        for count, answer in enumerate(answers):
            eventually(lambda count=count: screen.read().count("[y/N] ") > count, 60, "a question")
            screen.press(f"{answer}\n".encode())
        eventually(lambda: (screen.read(), screen.process.poll())[1] is not None, 60, "the command's end")
        return screen.ended(), screen.read()
    finally:
        screen.close()


@pytest.fixture
def terminal() -> Iterator[type]:
    opened: list[Terminal] = []

    def start(words: list[str], server: Server, **variables: str) -> Terminal:
        opened.append(Terminal(words, server, **variables))
        return opened[-1]
    yield start
    for one in opened:
        one.close()


def held(server: Server, name: str) -> str | None:
    answer = requests.get(f"{server.http}/v1/kv/{name}/.lock?consistent", timeout=5)
    return answer.json()[0].get("Session") if answer.status_code == 200 else None
