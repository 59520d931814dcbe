"""Workers of outgoing.py, which call the provider until they are killed."""

import contextlib
import json
import os
import random
import sys
import threading
import time
from urllib.error import HTTPError
from urllib.request import urlopen

from weir_client import Client

job = json.loads(sys.argv[1])
weir = Client(job["nodes"], domain="outgoing")


def call_once() -> None:
    tokens = random.choice(job["sizes"])
    body = json.dumps({"tokens": tokens, "asked": time.time()}).encode()
    with contextlib.suppress(HTTPError):
        weir.send({"api": job["key"]}, lambda: urlopen(job["api"], body), policy="provider", hits=tokens).close()


def work() -> None:
    try:
        while True:
            call_once()
    except Exception as error:
        print(repr(error), file=sys.stderr)
        os._exit(1)


urlopen("data:,").close()  # the first call loads certificates, which would delay the first turn
for _ in range(job["workers"]):
    threading.Thread(target=work).start()
threading.Event().wait()
