#!/usr/bin/env python3
"""Stands in for llama-server, and responds with what record.py has recorded from it.

The header X-Pause has the seconds before each event. With X-Endless, the response is a string that never ends.
Like Ollama, it accepts only a local host name.
"""

import contextlib
import json
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

RECORDED = Path(__file__).resolve().parents[2] / "proxy/modelapi/testdata"


def recording(path: str, stream: bool) -> Path:
    return RECORDED / (path.split("/")[2] + (".sse" if stream else ".json"))


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.respond("application/json", [recording("/v1/models", False).read_bytes()])

    def do_OPTIONS(self) -> None:
        self.respond("text/html", [])

    def do_POST(self) -> None:
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        body = recording(self.path, call.get("stream", False)).read_bytes()
        if not call.get("stream"):
            self.respond("application/json", [body])
            return
        asked = call.get("stream_options", {}).get("include_usage")
        events = [event + b"\n\n" for event in body.split(b"\n\n")[:-1] if asked or b'"choices":[]' not in event]
        self.respond("text/event-stream", events)

    def respond(self, kind: str, parts: list[bytes]) -> None:
        with contextlib.suppress(ConnectionError):
            if not self.headers["Host"].startswith("127.0.0.1:"):
                self.send_error(403)
                return
            self.send_response_only(200)
            self.send_header("Content-Type", kind)
            self.end_headers()
            if "X-Endless" in self.headers:
                self.wfile.write(b'data: {"usage":{"note":"')
                while True:
                    self.wfile.write(b"a" * 65536)
            for part in parts:
                time.sleep(float(self.headers.get("X-Pause", 0)))
                self.wfile.write(part)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 256
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[sys.argv.index("--port") + 1])), Handler).serve_forever()
