"""A FastAPI dependency that limits one route: Depends(Limiter(client, "10/m"))."""

import json
from collections.abc import AsyncIterator

from fastapi import HTTPException, Request, Response

from ._fields import denial
from ._gate import Admission, Gate, route_of
from .asgi import _seen


class Limiter(Gate[Request]):
    """Yields the request's Admission. A denial is an HTTPException, or the exception that denied returns."""

    blocking = False

    async def __call__(self, request: Request, response: Response) -> AsyncIterator[Admission]:
        if self.counts or self.cost_fields:
            raise TypeError("weir: a dependency does not see the response: use set_cost, or weir_client.asgi")
        admission = await self.admit(request, _seen(request.scope), route_of(request.scope.get("endpoint")))
        if not admission.verdict:
            status, _, body = denial(admission.verdict)
            detail = (admission.verdict.response or {}).get("body") or json.loads(body)["detail"]
            own = await self.own_denial(request, admission.verdict)
            raise own or HTTPException(status, detail, dict(admission.fields))
        for name, value in admission.fields:
            response.headers.append(name, value)
        try:
            yield admission
        finally:
            await admission._end()
