"""Fetches rules from nodes. It has a thread of its own, since an event loop may end after each call."""

import contextlib
import math
import threading
import time
import weakref
from urllib.parse import urlencode

from ._call import Call
from ._cluster import Cluster
from ._domain import Domain
from ._io import Blocking
from ._memory import Memory
from ._verdict import Json

REFETCH = 1  # least seconds between two calls for a domain
POLL = 10  # most seconds between them; a client of more domains waits a second for each
TIMEOUT = 5  # seconds, unless the client's timeout is longer
MAX_TAGS = 16  # that a node reads


async def poll(reference: weakref.ref["Fetcher"], wake: threading.Event) -> None:
    """Runs until no domain is followed, or the client is garbage collected."""
    while (fetcher := reference()) and (wait := await fetcher.fetch_next()) < math.inf:
        del fetcher
        wake.wait(wait)
        wake.clear()


class Fetcher:
    def __init__(self, cluster: Cluster, memory: Memory, lock: threading.RLock) -> None:
        self.cluster, self.memory, self.lock = cluster, memory, lock  # the lock guards the memory, due and polling
        self.due: dict[Domain, float] = {}  # when the rules of each followed domain are fetched next
        self.io, self.wake, self.polling = Blocking(), threading.Event(), False

    def see(self, domain: Domain, description: Json | None) -> None:
        """Has the rules fetched soon if a verdict shows that they are outdated. Its caller holds the lock."""
        tag, due = description.get("rules") if description else domain.tag, self.due.get(domain, math.inf)
        if description and not tag:  # a node of v0.11.0 has no rules
            self.due.pop(domain, None)
        elif (not tag or tag != domain.tag or due == math.inf) and due > domain.fetched_at + REFETCH:
            self.due[domain] = domain.fetched_at + REFETCH
            self.wake.set()
            if not self.polling:
                self.polling = True
                self.io.watch(poll(weakref.ref(self), self.wake))

    def stop(self) -> None:
        with self.lock:
            self.due.clear()
            self.wake.set()

    async def fetch_next(self) -> float:
        """Fetches the rules that are due first, or returns the time until then."""
        with self.lock:
            domains, now = self.memory.domains, time.monotonic()
            self.due = {domain: due for domain, due in self.due.items() if domains.get(domain.name) is domain}
            domain, self.polling = min(self.due, key=self.due.__getitem__, default=None), bool(self.due)
            if not domain or self.due[domain] > now:
                return self.due[domain] - now if domain else math.inf
            domain.fetched_at, self.due[domain] = now, now + max(POLL, len(domains))
        route = "GET /v1/rules?" + urlencode({"domain": domain.name, "tag": domain.tag})
        call, deadline = Call(route, "", True, "tag", polls=True), now + max(self.cluster.timeout, TIMEOUT)
        with contextlib.suppress(Exception):  # the checks themselves report a failure, and the thread must go on
            rules = await self.cluster.call(self.io, call, deadline)
            if changed := not rules.get("unchanged"):
                with self.lock:
                    domain.set_rules(rules, int(rules["tag"]))
                    self.cluster.tags = ",".join([str(one.tag) for one in domains.values() if one.tag][:MAX_TAGS])
            self.memory.files.save(domain.name, domain.rules, changed)
        for node in list(self.io.idle):
            self.io.disconnect(node)
        return 0
