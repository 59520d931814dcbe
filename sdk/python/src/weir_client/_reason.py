"""The stable reasons of a node's errors."""

from typing import TypeVar

from ._verdict import Json

E = TypeVar("E", bound=Exception)

OVERLOADED = "overloaded"  # the call was refused and had no effect
UNKNOWN_FIELD = "unknown_field"
UPGRADE_PENDING = "upgrade_pending"


def reason_in(problem: Json) -> str:
    """Returns the reason of a problem document or of an item's error. Nodes of v0.6.0 and earlier have only a text."""
    if "reason" in problem:
        return str(problem["reason"])
    text = str(problem.get("detail", problem.get("message")))
    if text.startswith("overloaded: "):
        return OVERLOADED
    if text.startswith("is not a field"):
        return UNKNOWN_FIELD
    return UPGRADE_PENDING if text.endswith("finish the upgrade first") else ""


def error_of(kind: type[E], problem: Json) -> E:
    """Returns an error that remembers the reason and the field of a problem document or of an item's error."""
    field, text = str(problem.get("field") or ""), str(problem.get("detail", problem.get("message")))
    error = kind(f"{field}: {text}" if field else text)
    vars(error).update(_reason=reason_in(problem), _field=field.rpartition("].")[2])
    return error


def reason_of(error: object) -> str:
    return str(getattr(error, "_reason", ""))


def needs_upgrade(error: object, field: str = "") -> bool:
    """Reports whether a call was refused because a node does not know a field yet. The default is any field."""
    return reason_of(error) in (UNKNOWN_FIELD, UPGRADE_PENDING) and field in ("", getattr(error, "_field", ""))
