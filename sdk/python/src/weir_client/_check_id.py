"""The ids by which the key's owner counts the attempts of a check, and its late report, once."""

import os
from collections.abc import Sequence
from typing import NamedTuple


class Sent(NamedTuple):
    """A check without a verdict that a node may have counted."""

    id: str
    at: float  # the time before its first attempt


def new_ids(count: int) -> list[str]:
    return os.urandom(8 * count).hex(" ", 8).split()


def with_ids(checks: Sequence[str], ids: Sequence[str], age: float) -> list[str]:
    """Adds their ids to checks in JSON. age is the seconds since their first attempt, or 0. An empty id is left out."""
    repeat = f'"check_age":{age:.3f},' if age else ""
    return [f'{{"check_id":"{own}",{repeat}{check[1:]}' if own else check for check, own in zip(checks, ids)]


def remember_sent(error: Exception, sent: Sequence[Sent | None]) -> None:
    """Records in an error which of the checks of its call may have been counted."""
    vars(error)["_sent"] = sent


def sent_in(error: object, place: int) -> Sent | None:
    sent: Sequence[Sent | None] = getattr(error, "_sent", ())
    return sent[place] if place < len(sent) else None
