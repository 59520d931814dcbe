"""The credential of a client."""

import inspect
import re
import time
from collections.abc import Awaitable, Callable
from os import PathLike
from typing import TypeVar, cast

from ._errors import KeyFailed

T = TypeVar("T")
KeyFunction = Callable[[], str | Awaitable[str]]

MAX_KEY = 16 << 10  # bytes, as many as a node takes of a token


async def resolved(value: T | Awaitable[T]) -> T:
    return cast(T, await value if inspect.isawaitable(value) else value)


def checked(key: str) -> str:
    if len(key) > MAX_KEY or not re.fullmatch(r"[!-~]*", key.strip()):
        raise ValueError("weir: the key is not one word of ASCII")
    return key.strip()


class KeyFile:
    """Reads a file at most once a second. While it is missing or empty, as during a renewal, the last key stays."""

    def __init__(self, path: str | PathLike[str]) -> None:
        self.path, self.key, self.until = path, "", 0.0
        self()

    def __call__(self) -> str:
        if time.monotonic() >= self.until:
            self.until = time.monotonic() + 1
            try:
                with open(self.path, encoding="latin-1") as file:
                    self.key = checked(file.read(MAX_KEY + 1)) or self.key
            except (OSError, ValueError):
                if not self.key:
                    raise
        return self.key


async def present(key: str | KeyFunction) -> str:
    """Returns the key for the next call."""
    if isinstance(key, str):
        return key
    try:
        return checked(await resolved(key()))
    except Exception as error:
        raise KeyFailed(f"the function for the key has failed: {error!r:.200}") from error
