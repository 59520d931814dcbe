"""Plays a payment provider for the handler on standard input. The argument is the URL of a node."""

import json
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from itertools import permutations, product
from types import SimpleNamespace
from typing import Any
from urllib.request import Request, urlopen

Subscription = tuple[str, datetime, datetime | None]

WEIR = sys.argv[1]
NOW = datetime.now(UTC).replace(microsecond=0)
FIRST, SECOND, END = NOW - timedelta(days=3), NOW - timedelta(days=1), NOW + timedelta(days=9)
# Each story has the states of one subscription. Event n is sent when state n begins.
STORIES: dict[str, list[Subscription]] = {
    "cancels": [("starter", FIRST, None), ("pro", FIRST, None), ("starter", FIRST, None), ("starter", FIRST, END)],
    "resumes": [("starter", FIRST, None), ("starter", FIRST, END), ("starter", FIRST, None), ("pro", FIRST, None)],
    "returns": [("pro", FIRST, None), ("pro", FIRST, SECOND), ("starter", SECOND, None), ("pro", SECOND, None)],
}

manual: dict[str, Any] = {}
exec(sys.stdin.read(), manual)


class Provider:
    """Has the present state of one subscription."""

    def __init__(self, account: str, states: list[Subscription]) -> None:
        self.account = account
        self.states = states
        self.present = 0
        self.meanwhile: Callable[[], None] | None = None

    def subscription(self, _account: str) -> Subscription:
        state = self.states[self.present]
        meanwhile, self.meanwhile = self.meanwhile, None
        if meanwhile:
            meanwhile()
        return state

    def deliver(self, event: int) -> None:
        self.present = max(self.present, event)
        manual["handle"](WEIR, "", self, self.account)

    def compare(self) -> None:
        with urlopen(f"{WEIR}/v1/clients/api/{self.account}", timeout=10) as response:
            record = json.load(response)
        end = datetime.fromisoformat(record["tier_until"]) if "tier_until" in record else None
        got = (record["tier"], datetime.fromisoformat(record["start"]), end)
        want = self.states[self.present]
        if got != want or ("next_access" in record) != bool(end) or record["month"]["day"] != want[1].day:
            sys.exit(f"{self.account}: got {record}, want {want}")


def play(account: str, states: list[Subscription], order: tuple[int, ...]) -> None:
    repeating = Provider(account + "-twice", states)
    for event in order + order:
        repeating.deliver(event)
        repeating.compare()

    # The second event of each pair is handled after the first one has fetched the subscription, and before its patch.
    racing = Provider(account + "-racing", states)
    for slow, fast in (order[:2], order[2:]):
        racing.meanwhile = lambda fast=fast: racing.deliver(fast)
        racing.deliver(slow)
        racing.compare()


played = 0
for name, story in STORIES.items():
    for events in permutations(range(len(story))):
        play(name + "-" + "".join(map(str, events)), story, events)
        played += 1
print(played, "orders of events")

HAS_SERVICE = {
    "trialing": True, "active": True, "past_due": True,
    "incomplete": False, "incomplete_expired": False, "unpaid": False, "paused": False, "canceled": False,
}


def of_stripe(status: str, start: datetime, **fields: object) -> dict[str, Any]:
    """Returns a subscription with the fields that Stripe's library documents."""
    began = int(start.timestamp())
    period = {"current_period_start": began, "current_period_end": int(END.timestamp())}
    add_on = {**period, "price": {"lookup_key": "seats", "metadata": {}}}
    item = {**period, "price": {"lookup_key": None, "metadata": {"tier": "pro"}}}  # a newer price has taken the key
    ended = began + 60 if status in ("canceled", "incomplete_expired") else None
    ends = {"ended_at": ended, "cancel_at": None, "cancel_at_period_end": False}
    return {"status": status, "created": began, "items": {"data": [add_on, item]}, **ends, **fields}


def notify(account: str, *subscriptions: dict[str, Any]) -> None:
    def find(query: dict[str, str]) -> SimpleNamespace:
        found = [s for s in subscriptions if s["status"] != "canceled" or query.get("status") == "all"]
        return SimpleNamespace(auto_paging_iter=lambda: found)

    client = SimpleNamespace(v1=SimpleNamespace(subscriptions=SimpleNamespace(list=find)))
    manual["handle"](WEIR, "", manual["Stripe"](client), account)


def call(method: str, path: str, body: object = None) -> Any:
    headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
    data = json.dumps(body).encode() if body else None
    with urlopen(Request(WEIR + path, data, headers, method=method), timeout=10) as response:
        return json.load(response)


def check(account: str, microusd: int = 1) -> Any:
    return call("POST", "/v1/check", {"domain": "api", "attributes": {"client": account, "microusd": microusd}})


for before, after, start in product(HAS_SERVICE, HAS_SERVICE, (FIRST, SECOND)):
    customer = f"{before}-{after}-{start.day}"
    for subscription in (of_stripe(before, FIRST), of_stripe(after, start)):
        notify(customer, subscription)
        assert check(customer)["allowed"] == HAS_SERVICE[subscription["status"]], (customer, subscription)

notify("trial", of_stripe("trialing", FIRST))
call("PATCH", "/v1/clients/api/trial", {"note": "by an operator"})
assert check("trial", 20_000_000)["allowed"]
assert not check("trial")["allowed"]
notify("trial", of_stripe("active", NOW, cancel_at_period_end=True), of_stripe("incomplete", NOW, created=2**40))
assert check("trial")["allowed"]
paid = call("GET", "/v1/clients/api/trial")
assert (paid["note"], paid["month"]["day"]) == ("by an operator", NOW.day), paid
assert datetime.fromisoformat(paid["tier_until"]) == END, paid
assert paid["tier"] == "pro", paid

only_add_on = of_stripe("active", NOW)
only_add_on["items"]["data"].pop()
try:
    notify("trial", only_add_on)
    sys.exit("a subscription without a tier is accepted")
except ValueError:
    assert call("GET", "/v1/clients/api/trial")["tier"] == "pro"
