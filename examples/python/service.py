"""A service behind the limits of policies.yaml. Run `weir serve --data-dir= --policies policies.yaml` first."""

import os
import ssl
from collections.abc import Iterable
from wsgiref.simple_server import make_server
from wsgiref.types import StartResponse, WSGIEnvironment

from weir_limit import Limit


def hello(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [b"hello\n"]


app = Limit(
    hello,
    domain=os.environ.get("WEIR_DOMAIN", "site"),
    nodes=os.environ.get("WEIR_NODES", "http://127.0.0.1:7072").split(","),
    attributes=lambda environ: {"api_key": environ.get("HTTP_X_API_KEY")},
    timeout=int(os.environ.get("WEIR_TIMEOUT_MS", "1000")) / 1000,
    fail_open=os.environ.get("WEIR_NO_ANSWER") != "closed",
    key=os.environ.get("WEIR_KEY"),
    tls=ssl.create_default_context(cafile=os.environ["WEIR_TLS_CA"]) if os.environ.get("WEIR_TLS_CA") else None,
)

if __name__ == "__main__":
    with make_server("127.0.0.1", int(os.environ.get("PORT", "8080")), app) as server:
        print(f"http://127.0.0.1:{server.server_port}", flush=True)
        server.serve_forever()
