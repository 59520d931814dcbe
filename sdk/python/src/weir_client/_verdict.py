"""What nodes answer. Times are in seconds."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Self

if TYPE_CHECKING:
    from ._local import Admitted

Json = dict[str, Any]


@dataclass
class Record:
    @classmethod
    def from_json(cls, data: Json) -> Self:
        try:
            return cls(**data)
        except TypeError:  # a newer node has sent a field that this package does not know
            return cls(**{name: value for name, value in data.items() if name in cls.__dataclass_fields__})


@dataclass
class LimitStatus(Record):
    """What one limit says of a request. retry_after is -1 if the request can never be admitted."""

    allowed: bool = True
    policy: str = ""
    limit_name: str = ""
    algorithm: str = ""
    limit: int = 0
    remaining: int = 0
    reset: float = 0
    retry_after: float = 0
    wait: float = 0
    window: float = 0
    degraded: bool = False
    degraded_reason: str = ""
    mode: str = "enforce"
    permit: str = field(default="", repr=False)


@dataclass
class Verdict(LimitStatus):
    """The answer to a request, with the numbers of the deciding limit. It is true if the request is allowed."""

    reason: str = ""
    policy_version: int = 0
    others: Sequence[LimitStatus] = ()
    by: str = ""
    response: Mapping[str, Any] | None = None
    reservation: str = field(default="", repr=False)
    local: bool = False  # the client has decided by itself, as no_answer="local" does
    turn: str = field(default="", repr=False)
    # It becomes true if the permits could not be renewed, so that others may have their places.
    lost: bool = field(default=False, repr=False)
    borrowed: bool = False  # it is allowed beyond one of its limits, because a cap had room to spare
    repeated: bool = False  # a limit knew the idempotency key, perhaps from a retry, and did not count the call again
    metered: bool = field(default=False, repr=False)  # the ledger shows the reservation until it is settled
    if TYPE_CHECKING:  # these are no fields of the dataclass
        _path_readings: bool = field(default=False, init=False)
        _description: Json | None = field(default=None, init=False)
        _admitted: "Admitted | None" = field(default=None, init=False)
    else:
        _path_readings = _description = _admitted = None

    def __bool__(self) -> bool:
        return self.allowed

    @property
    def permits(self) -> list[str]:
        """The places that the request holds in concurrency limits."""
        return [status.permit for status in (self, *self.others) if status.permit]


def read_verdict(data: Json) -> Verdict:
    description = data.pop("description", None)
    verdict = Verdict.from_json(data)
    verdict._description, verdict._path_readings = description, "path_readings" in data
    verdict.others = [LimitStatus.from_json(other) for other in data.get("others", ())]
    return verdict


@dataclass
class UsageRow(Record):
    """What one key used of one limit in a day or month. It is exact if mark is empty and unsettled is 0."""

    period: str = ""
    policy: str = ""
    limit_name: str = ""
    key: Mapping[str, str] = field(default_factory=dict)
    client: Mapping[str, str] = field(default_factory=dict)
    used: int = 0
    unit: str = ""
    denied: int = 0
    mark: str = ""
    id: str = ""
    unsettled: int = 0  # the part of used that is the estimate of open reservations


@dataclass
class RecordChange(Record):
    """What a call has done to a client's record. changes has a line for each field, and is empty after a repetition."""

    created: bool = False
    changes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    # The billing period of a client that has a month of its own, as "2027-01-17..2027-02-16".
    period: str = ""
    # What the client can use after a grant or a withdrawal, by "POLICY/LIMIT".
    available: dict[str, int] = field(default_factory=dict)


@dataclass
class Usage:
    """A customer's rows of the ledger. If lossy is set, counts were lost and rows may be missing."""

    rows: list[UsageRow]
    lossy: bool
