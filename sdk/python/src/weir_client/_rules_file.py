"""Saves rules, so that a client that starts while no node responds has them."""

import contextlib
import hashlib
import json
import os
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from urllib.parse import quote

from ._domain import Domain
from ._errors import WeirError
from ._verdict import Json

MAX_SIZE = 4 << 20  # bytes
UNUSED_TIME = 30 * 86400  # seconds after which a file in the default folder is removed
TEST_URLS: set[str] = set()  # those of the nodes of testing.serve, whose clients have no default file


def default_path(urls: Sequence[str]) -> str:
    """Returns the path for this program, working directory and addresses, or "" if there is no place for it."""
    usual = {"darwin": "~/Library/Caches", "win32": os.environ.get("LOCALAPPDATA", "")}.get(sys.platform)
    cache = os.path.expanduser(usual or os.environ.get("XDG_CACHE_HOME") or "~/.cache")
    with contextlib.suppress(OSError):  # the working directory may be gone
        if os.path.isabs(cache) and TEST_URLS.isdisjoint(urls):
            project = hashlib.sha256(ascii([sys.argv[:1], os.getcwd(), urls]).encode()).hexdigest()[:24]
            return os.path.join(cache, "weir", "rules", project + "-{domain}.json")
    return ""


class RulesFiles:
    def __init__(self, path: str | os.PathLike[str] | None, urls: Sequence[str],
                 report: Callable[[WeirError], None]) -> None:
        self.is_default, self.report = path is None, report
        self.pattern = default_path(urls) if path is None else os.path.abspath(path) if path else ""

    def path(self, domain: str) -> Path:
        return Path(self.pattern.replace("{domain}", quote(domain, safe="")))

    def read(self, domain: str) -> Json:
        """Returns the rules in the file of a domain, which may be those of another one."""
        with self.path(domain).open("rb") as file:
            text = file.read(MAX_SIZE + 1)
        rules = json.loads(text) if len(text) <= MAX_SIZE else None
        if not isinstance(rules, dict) or not rules.get("domain") or not rules.get("tag") or rules.get("unchanged"):
            raise ValueError("it has no rules, or more than 4 MiB: write it with `weir policy rules`")
        return rules

    def load(self, domain: Domain) -> None:
        """Gives a domain the rules of its file without their tag, so that a node's rules replace them in any case."""
        try:
            if self.pattern and (rules := self.read(domain.name))["domain"] != domain.name:
                raise ValueError(f"it has the rules of {rules['domain']!r:.64}: write {{domain}} in the path")
            domain.set_rules(rules if self.pattern else {}, 0)
        except Exception as error:  # the file may have any JSON
            if not (self.is_default and isinstance(error, (FileNotFoundError, NotADirectoryError))):
                self.report(WeirError(f"the file of rules {self.path(domain.name)} is ignored: {error}"))

    def save(self, domain: str, rules: Json, changed: bool) -> None:
        """Writes the rules if they have changed or their file is gone. Otherwise it marks the file as used."""
        path, earlier = self.path(domain), None
        with contextlib.suppress(OSError, ValueError):
            if not self.pattern or (not changed and path.exists()):
                return os.utime(path) if self.pattern else None
            earlier = self.read(domain)["domain"]
        try:
            # The user may have named a file that has something else.
            if earlier == domain or self.is_default or not (path.exists() and path.stat().st_size):
                self.write(path, rules)
        except OSError as error:
            if changed and not earlier:  # a file that a read-only container has brought along is still of use
                self.report(WeirError("the rules are not saved, so a start during an outage will limit nothing: "
                                      f"give rules_file on a writable volume: {error}"))

    def write(self, path: Path, rules: Json) -> None:
        path.parent.mkdir(0o700, parents=True, exist_ok=True)
        staged = path.with_name(f".{path.name}.{os.urandom(8).hex()}")
        try:
            staged.touch(0o600, exist_ok=False)
            staged.write_bytes(json.dumps(rules, ensure_ascii=False, separators=(",", ":")).encode())
            staged.replace(path)
        finally:
            staged.unlink(missing_ok=True)
        for other in path.parent.iterdir() if self.is_default else ():
            with contextlib.suppress(OSError):  # it is removed another time
                if time.time() - other.stat().st_mtime > UNUSED_TIME:
                    other.unlink()
