"""Fake services for the manual's snippets."""

from urllib.request import Request, urlopen


class Bank:
    """Deduplicates charges by idempotency key."""

    def __init__(self) -> None:
        self.charges: dict[str, int] = {}

    def charge(self, cents: int, key: str) -> None:
        self.charges[key] = cents

    def refund_if_charged(self, key: str) -> None:
        self.charges.pop(key, None)

    def total(self) -> int:
        return sum(self.charges.values())

    def reset(self) -> None:
        self.charges.clear()


class Warehouse:
    """Fails once at page 2."""

    def __init__(self) -> None:
        self.requests: list[int] = []

    def copy(self, page: int) -> None:
        self.requests.append(page)
        if self.requests == [0, 1, 2]:
            raise ConnectionError("the warehouse is unavailable")


bank, warehouse = Bank(), Warehouse()
locks: set[str] = set()
reported: list[tuple[str, str | None]] = []


def report(error: Exception, tenant: str | None) -> None:
    reported.append((str(error), tenant))


def send_link(url: str) -> None:
    """Simulates a reviewer who approves before the function waits."""
    urlopen(Request(url, b'{"approved": true}', {"Content-Type": "application/json"})).close()


def complete(history: list[str]) -> str:
    """Simulates a language model."""
    return f"{len(history)} read"
