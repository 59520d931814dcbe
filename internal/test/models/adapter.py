"""LangChain's MCP client, on version 1 of the official package. clients.py explains the function and the arguments."""

import asyncio
import json
import sys

from langchain_mcp_adapters.client import MultiServerMCPClient
from langchain_mcp_adapters.tools import load_mcp_tools


async def search(url: str, key: str) -> list[str]:
    server = {"transport": "streamable_http", "url": url + "/mcp", "headers": {"Authorization": "Bearer " + key}}
    call = {"type": "tool_call", "id": "1", "name": "search", "args": {"words": "dams " * 100_000}}
    async with MultiServerMCPClient({"library": server}).session("library") as session:
        tool = (await load_mcp_tools(session))[0]
        results = [(await tool.ainvoke(call)).text for _ in range(3)]  # the messages that the model gets
        return [*results, (await session.list_tools()).tools[0].name]


if __name__ == "__main__":
    print(json.dumps(asyncio.run(search(*sys.argv[2:]))))
