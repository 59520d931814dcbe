"""Errors, and the log that gets those which are not raised."""

import logging
import time

from ._verdict import Verdict


class WeirError(Exception):
    """The base of this package's errors."""


class BadRequest(WeirError, ValueError):
    """The request is malformed. It never fails open, because a visitor may have caused it."""


class Refused(WeirError):
    """The nodes do not accept the credential, or it lacks the role or the domain."""


class KeyFailed(Refused):
    """The function for the key has failed, so no node was asked."""


class Unavailable(WeirError):
    """No node answered in time."""


class UnknownOutcome(Unavailable):
    """A call that is not safe to repeat got no answer. It may have had its effect."""


class NoRules(Unavailable):
    """Requests pass without a limit, because no node responds and the client has no rules. It goes to on_error."""


class Denied(WeirError):
    """There is no room for a reservation or a permit."""

    def __init__(self, verdict: Verdict) -> None:
        super().__init__(verdict)
        self.verdict = verdict


class PermitLost(WeirError):
    """A permit could not be renewed within its ttl, so others may have its place. It goes to on_error."""


class ErrorLog:
    """Logs each message once a minute, and at most 16 different ones."""

    def __init__(self) -> None:
        self.seen: set[str] = set()
        self.until = 0.0

    def __call__(self, error: WeirError) -> None:
        if time.monotonic() >= self.until:
            self.seen, self.until = set(), time.monotonic() + 60
        if str(error) not in self.seen and len(self.seen) < 16:
            self.seen.add(str(error))
            level = logging.ERROR if isinstance(error, NoRules) else logging.WARNING
            logging.getLogger("weir").log(level, "weir: %s", error)
