"""Client for the weir rate limiter. The modules asgi, wsgi, fastapi, flask and django have its middleware."""

from ._admission import Admission
from ._client import AsyncClient, AsyncReservation, Client, Reservation
from ._errors import BadRequest, Denied, PermitLost, Refused, Unavailable, UnknownOutcome, WeirError
from ._gate import address_key
from ._request import Attributes, Limit, Request
from ._verdict import LimitStatus, RecordChange, Usage, UsageRow, Verdict

__all__ = [
    "Admission", "AsyncClient", "AsyncReservation", "Attributes", "BadRequest", "Client", "Denied", "Limit",
    "LimitStatus", "PermitLost", "RecordChange", "Refused", "Request", "Reservation", "Unavailable", "UnknownOutcome",
    "Usage", "UsageRow", "Verdict", "WeirError", "address_key",
]
