"""A function whose step runs in the Spring Boot service of this directory."""

from dataclasses import dataclass

import pawl


@dataclass
class Invoice:
    number: int


# create_invoice.json sets its backoff and its timeout.
create_invoice = pawl.task("create_invoice", Invoice)


@pawl.durable
def checkout(order: str, cents: int) -> int:
    return create_invoice(order=order, cents=cents).number


if __name__ == "__main__":
    pawl.serve()
