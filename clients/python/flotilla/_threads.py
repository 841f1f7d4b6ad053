"""Real threads, also where gevent has put greenlets in their place."""

import asyncio
import contextlib
import importlib
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any


def has_greenlets() -> bool:
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def unpatched(module: str, name: str) -> Any:
    if monkey := sys.modules.get("gevent.monkey"):
        return monkey.get_original(module, name)
    return getattr(importlib.import_module(module), name)


def start_thread(work: Callable[[], None]) -> None:
    if has_greenlets():
        unpatched("_thread", "start_new_thread")(work, ())
    else:
        threading.Thread(target=work, name="flotilla", daemon=True).start()


class GreenLatch:
    """A greenlet waits in `acquire` until any thread calls `release`. Other greenlets run on."""

    def __init__(self) -> None:
        self._event = importlib.import_module("gevent.event").Event()
        self._loop = sys.modules["gevent"].get_hub().loop

    def acquire(self) -> None:
        keep_awake = self._loop.async_()  # a hub that has nothing to wait for raises LoopExit
        try:
            keep_awake.start(lambda: None)
            self._event.wait()
        finally:
            keep_awake.close()

    def release(self) -> None:
        self._loop.run_callback_threadsafe(self._event.set)


def call_in(loop: asyncio.AbstractEventLoop, function: Callable[[], object]) -> None:
    """From any thread. A loop that is closed has nothing left to do it to."""
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(function)


def cancel(task: asyncio.Task[Any] | None) -> None:
    """The task may belong to another loop."""
    if task and task.get_loop() is asyncio.get_running_loop():
        task.cancel()
    elif task:
        call_in(task.get_loop(), task.cancel)


async def resolve(host: str) -> list[str]:
    """The loop's own look-up would wait behind the program's jobs in the default executor."""
    loop = asyncio.get_running_loop()
    found: asyncio.Future[list[str] | OSError] = loop.create_future()

    def look_up() -> None:
        result: list[str] | OSError
        try:
            entries = unpatched("_socket", "getaddrinfo")(host, None, 0, socket.SOCK_STREAM)
            result = list(dict.fromkeys(entry[4][0] for entry in entries))
        except (OSError, ValueError) as error:
            result = OSError(f"the name cannot be resolved: {error}")
        call_in(loop, lambda: None if found.done() else found.set_result(result))

    try:
        start_thread(look_up)
    except RuntimeError:  # the interpreter is exiting, and starts no more threads
        look_up()
    if isinstance(result := await found, OSError):
        raise result
    return result
