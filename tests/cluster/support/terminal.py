"""A program on a pseudo-terminal, as a person at a keyboard has it."""

import errno
import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios
import time

from cluster import wait_until

ESCAPES = re.compile(r"\x1b(\[[0-9;?]*[ -/]*[@-~]|[=>])")


class Terminal:
    """A context; the program is killed at its end."""

    def __init__(self, command, environment, columns=200, cwd=None):
        self.fd, other = pty.openpty()
        fcntl.ioctl(other, termios.TIOCSWINSZ, struct.pack("HHHH", 50, columns, 0, 0))
        self.child = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "setsid", "--ctty", *map(str, command)], stdin=other,
            stdout=other, stderr=other, cwd=cwd, env={"TERM": "xterm", "LC_ALL": "C.UTF-8", **environment})
        os.close(other)
        self.unread = b""

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        self.child.kill()
        self.child.wait()
        os.close(self.fd)

    def type(self, text):
        os.write(self.fd, text.encode())

    def wait_listening(self):
        """Programs print their prompt first, and then turn the terminal's echo off and read."""
        def listening():
            with open(f"/proc/{self.child.pid}/stat", encoding="ascii") as status:
                sleeps = status.read().rsplit(")", 1)[1].split()[0] == "S"
            return sleeps and not termios.tcgetattr(self.fd)[3] & termios.ECHO
        wait_until("the program reads keys", listening, poll_s=0.002)

    def _receive(self, deadline, what):
        """False: the program has closed the terminal."""
        if not select.select([self.fd], [], [], max(0, deadline - time.monotonic()))[0]:
            raise AssertionError(f"waited in vain for {what}; the terminal shows {self.unread!r}")
        try:
            self.unread += os.read(self.fd, 65536)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return False
        return True

    def expect(self, text, timeout_s=30):
        """Returns what was shown before it, without escape sequences."""
        deadline = time.monotonic() + timeout_s
        while text.encode() not in self.unread:
            if not self._receive(deadline, repr(text)):
                raise AssertionError(f"it ended without {text!r}; the terminal shows {self.unread!r}")
        before, self.unread = self.unread.split(text.encode(), 1)
        return ESCAPES.sub("", before.decode(errors="replace")).replace("\r", "")

    def finish(self, timeout_s=30):
        """Returns the exit code, and all that was shown and not yet expected."""
        deadline = time.monotonic() + timeout_s
        while self._receive(deadline, "the end"):
            pass
        return self.child.wait(timeout_s), self.unread.decode(errors="replace").replace("\r", "")
