"""The stable reasons of a node's errors."""

from typing import TypeVar

from ._verdict import Json

E = TypeVar("E", bound=Exception)

OVERLOADED = "overloaded"  # the call was refused and had no effect
UNKNOWN_FIELD = "unknown_field"
UPGRADE_PENDING = "upgrade_pending"


def reason_in(problem: Json) -> str:
    """Returns the reason of a problem document or of an item's error."""
    return str(problem.get("reason", ""))


def error_of(kind: type[E], problem: Json) -> E:
    """Returns an error that remembers the reason of a problem document or of an item's error."""
    field, text = str(problem.get("field") or ""), str(problem.get("detail", problem.get("message")))
    error = kind(f"{field}: {text}" if field else text)
    vars(error).update(_reason=reason_in(problem))
    return error


def reason_of(error: object) -> str:
    return str(getattr(error, "_reason", ""))


def needs_upgrade(error: object) -> bool:
    """Reports whether a call was refused because a node does not know a field yet."""
    return reason_of(error) in (UNKNOWN_FIELD, UPGRADE_PENDING)
