"""Plays a payment provider for the handler on standard input. The argument is the URL of a node."""

import json
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from itertools import permutations
from typing import Any
from urllib.request import urlopen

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
        manual["handle"](WEIR, self, f"evt_{event}", self.account)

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
