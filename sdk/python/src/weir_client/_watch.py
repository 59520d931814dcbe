"""Reports limiters that do something else than their options say. Threads share these without a lock."""

from collections.abc import Callable, Hashable, Mapping

from ._errors import WeirError

FIRST_REQUESTS = 20
MAX_COUNTS = 10_000  # whose limiters are remembered


class KeyWatch:
    """Reports a key or an attribute that has had no value in any of the first requests of a limiter."""

    def __init__(self, report: Callable[[WeirError], None]) -> None:
        self.report, self.requests = report, 0
        self.found: dict[str, bool] = {}

    def see(self, values: Mapping[str, object], effect: str) -> None:
        if self.requests >= FIRST_REQUESTS:
            return
        self.requests += 1
        for name, value in values.items():
            self.found[name] = self.found.get(name, False) or value not in (None, "", b"")
        missing = [name for name, found in self.found.copy().items() if not found]
        if self.requests == FIRST_REQUESTS and (missing or not self.found):
            self.report(WeirError(f"{', '.join(missing) or 'attributes'} had no value in the first {FIRST_REQUESTS} "
                                  f"requests, so {effect}: authenticate before the limiter runs"))


class CountWatch:
    """Reports two limiters of one client that share a count although neither has a name."""

    def __init__(self, report: Callable[[WeirError], None]) -> None:
        self.report = report
        self.owners: dict[tuple[str, Hashable], object] = {}

    def claim(self, route: str, rate: Hashable, limiter: object) -> None:
        if len(self.owners) < MAX_COUNTS and self.owners.setdefault((route, rate), limiter) is not limiter:
            self.report(WeirError(f"several limiters share the count {route!r:.200}: "
                                  "make each once, before requests are served, or give each a name"))
