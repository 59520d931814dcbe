"""One call to the nodes, and how its answers are read."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from ._errors import BadRequest, Refused, WeirError
from ._http import Answer, Node
from ._io import Job
from ._reason import error_of
from ._verdict import Json


@dataclass
class Call:
    route: str
    body: str
    repeatable: bool  # whether it may be sent again after it may have arrived
    expect: str = ""  # a field that the answer must have
    sent: bool = False
    late: Callable[[Json], Job] | None = None  # gets an answer that comes after the call has timed out
    together: bool = False  # whether it is a batch whose checks count all or none
    # It returns the body with the ids of its checks. It gets the seconds since an attempt that may have counted, or 0.
    identified: Callable[[float], str] | None = None
    unanswered: bool = False  # whether an attempt may have counted although it brought no answer
    answer: Json | None = None  # what the callers have got, which late must not give back
    answered_by: tuple[Node, ...] = ()  # nodes that the call skips if it is made again
    optional: bool = False  # whether status 404, of a node that lacks the call, counts as an empty answer
    polls: bool = False  # whether it runs in the thread that fetches rules
    shared: bool = False  # whether its checks have different callers
    # It is set if a shared call has returned a repeat's answer for the sake of its allows. It returns the final answer.
    rest: Callable[[], Awaitable[Json]] | None = None


def read(answer: Answer, expect: str) -> Json:
    """Returns the JSON of an answer. It raises OSError if another node may do better."""
    try:
        data = json.loads(answer.body.decode())
    except ValueError:
        data = None
    if isinstance(data, dict):
        if answer.status == 200 and (not expect or expect in data):
            return data
        if "detail" in data:
            kinds = {400: BadRequest, 413: BadRequest, 401: Refused, 403: Refused, 409: WeirError}
            raise error_of(kinds.get(answer.status, OSError), data)
    raise OSError(f"status {answer.status}, and the answer is not a node's")


def items_of(data: Json) -> list[Json]:
    return list(data.get("responses", (data,)))


def denies(data: Json) -> bool:
    """Reports whether an answer has a check that is denied or was not decided."""
    return any("error" in item or item.get("allowed") is False for item in items_of(data))


def combined(call: Call, earlier: Json, later: Json) -> Json:
    """Returns the answer of the earlier attempt, with the allows of the later one."""
    if call.together or "responses" not in earlier:
        return earlier
    pairs = zip(items_of(earlier), items_of(later))
    return {"responses": [second if second.get("allowed") or "error" in first else first for first, second in pairs]}
