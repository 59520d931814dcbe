"""A gateway that reserves 15 tokens of a user's budget, and then sets the cost that the query names."""

import asyncio
import contextlib
import os

from fastapi import FastAPI, Request
from fastapi.responses import StreamingResponse
from weir_client import AsyncClient, asgi

weir = AsyncClient(os.environ["NODES"], domain="site", timeout=10)


@contextlib.asynccontextmanager
async def lifespan(app):
    yield
    await weir.close()


def estimate(scope):
    return {"user": Request(scope).query_params.get("user"), "path": "/budget", "tokens": 15}


app = FastAPI(lifespan=lifespan)
app.add_middleware(asgi.Limiter(weir, attributes=estimate, reserve=True))


@app.get("/slow")
async def slow(request: Request, cost: int):
    await asyncio.sleep(0.2)
    request.state.weir.set_cost(cost)


@app.get("/stream")
async def stream(request: Request, cost: int):
    async def parts():
        request.state.weir.set_cost(cost)
        yield "served"
        await asyncio.Event().wait()

    return StreamingResponse(parts())
