"""The releases of the services shop and billing. test/ledger/releases/README.md specifies them."""

import contextlib
import http.client
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import timedelta
from typing import Any

from payloads import REPLACEMENTS, Approval, Order, Payment, Quote, Reference, Shipment

import pawl

SIGNAL_TIMEOUT = timedelta(hours=6)

# A part of the function checkout.
Block = Callable[[Payment], object]


def sequence(*blocks: Block) -> Block:
    return lambda payment: [block(payment) for block in blocks]


@dataclass(eq=False)
class Program:
    """Creates the declarations of one release."""

    bank: str
    service: str
    change: str
    version: str
    dropped: list[str] = field(default_factory=list)
    was: list[str] = field(default_factory=list)
    library: bool = False
    steps: dict[str, Any] = field(default_factory=dict)

    def declare(self) -> list[Any]:
        return {"shop": self.shop, "billing": self.billing, "tickets": self.tickets}[self.service]()

    def tickets(self) -> list[Any]:
        """Declares an unrelated service, whose steps have the same names as those of shop."""
        record, notify = self.record(), self.step("notify", "notify", Reference)
        self.charge_step("charge")
        self.step("quote", "quote", Reference)
        self.step("reserve", "reserve", Reference)

        @pawl.durable
        def ticket(request: Reference) -> None:
            record(request)
            notify(request)

        return [ticket, record, *self.steps.values()]

    def record(self) -> Any:
        """Declares the function that shop and tickets have in common. It calls each service's own step."""
        update_status = self.step("update_status", "record", Reference)

        @pawl.durable
        def record(request: Reference) -> None:
            update_status(request)

        return record

    def billing(self) -> list[Any]:
        match self.change, self.version:
            case "move-step", _:
                self.bill_step(shared=True)
            case "fix-remote-step", "old":

                @pawl.step
                def authorize(request: Payment) -> int:
                    raise NameError("the step has a typo")

                return [authorize]
            case "fix-remote-step", "new":
                self.step("authorize", "reserve", Payment)
            case _:
                self.step("collect", "charge", Payment)
        return list(self.steps.values())

    def shop(self) -> list[Any]:
        order_type, quote_type, payment_type = self.type_of(Order), self.type_of(Quote), self.type_of(Payment)
        approved = pawl.Signal("approved", self.type_of(Approval))
        shipped = pawl.Signal("shipped", self.type_of(Shipment))
        purchase, notify = self.purchase(), self.effect("notify")
        library = [self.record()] if self.library else []

        @pawl.step
        def quote(request: Reference) -> quote_type:
            price = self.call_bank("quote", request)
            # The model keeps only the fields that it declares.
            return quote_type(total=price["total"], discount=price["discount"], rebate=price["discount"], note="sale")

        @pawl.durable(dropped=self.dropped)
        def checkout(cart: order_type) -> None:
            for record in library:
                record(Reference(order=cart.order))
            price = quote(Reference(order=cart.order))
            approval = approved.wait(timeout=SIGNAL_TIMEOUT)
            payment = payment_type(order=cart.order, cents=price.value() + cart.value() + approval.value())
            purchase(payment)
            shipped.wait(timeout=SIGNAL_TIMEOUT)
            notify(payment)

        return [checkout, quote, *library, *self.steps.values()]

    def purchase(self) -> Block:
        """Declares the steps between the two signals."""
        charge = self.charge()
        match self.change:
            case "add-step" if self.version != "old":
                return sequence(self.branch(sequence(), self.effect("reserve")), charge)
            case "remove-step" if self.version != "new":
                return self.branch(sequence(self.effect("reserve"), charge), charge)
            case "fix-remote-step":
                authorize = pawl.remote_step("authorize", int)
                return sequence(lambda payment: authorize(request=payment), charge)
            case "reorder-steps":
                reserve = self.effect("reserve")
                return self.branch(sequence(charge, reserve), sequence(reserve, charge))
        return charge

    def charge(self) -> Block:
        match self.change, self.version:
            case "add-argument", "guarded":
                charge, redeem = self.charge_step("charge"), self.effect("redeem")
                return self.branch(charge, lambda p: charge(p.model_copy(update={"coupon": redeem(p)})))
            case "remove-argument", "old":
                charge = self.charge_step("charge")
                return lambda payment: charge(payment.model_copy(update={"note": "web"}))
            case "replace-step" | "rename-step", "new":
                return self.charge_step("pay")
            case "replace-step", "guarded" | "reverted":
                return self.branch(self.charge_step("charge"), self.charge_step("pay"))
            case "move-step", "private" | "old":
                return self.bill_step(shared=self.version == "old")
            case "move-step", "new":  # These declarations must follow the recipe in docs/services.md.
                bill = pawl.remote_step("bill", int, compensation=pawl.remote_step("refund_bill", int))
                return lambda payment: bill(request=payment)
            case "rename-argument", _:
                refund, collect = self.step("refund", "refund", Payment), pawl.remote_step("collect", int)
                return sequence(lambda p: pawl.compensate(refund, p), lambda p: collect(request=p))
        return self.charge_step("charge")

    def branch(self, before: Block, after: Block) -> Block:
        """Selects the code from before or after the change."""
        match self.version:
            case "guarded":
                return lambda payment: after(payment) if pawl.since("change") else before(payment)
            case "reverted":
                return lambda payment: before(payment) if pawl.since("revert") else after(payment)
        return after if self.version == "new" else before

    def effect(self, name: str) -> Block:
        step = self.step(name, name, Reference)
        return lambda payment: step(Reference(order=payment.order))

    def charge_step(self, name: str) -> Block:
        refund = self.steps.get("refund") or self.step("refund", "refund", Payment)
        return self.step(name, "charge", Payment, compensation=refund, was=self.was)

    def bill_step(self, shared: bool) -> Block:
        """Declares the step that moves to billing, and its compensation."""
        refund = self.step("refund_bill", "refund", Payment, shared=shared)
        return self.step("bill", "charge", Payment, compensation=refund, shared=shared)

    def step(self, name: str, operation: str, original: type, **options: Any) -> Any:
        """Declares a step that performs an operation at the bank. The step returns the redeemed coupon, or 0."""
        request_type = self.type_of(original)

        @pawl.step(name=name, **options)
        def perform(request: request_type) -> int:
            return self.call_bank(operation, request)["coupon"]

        self.steps[name] = perform
        return perform

    def type_of(self, original: type) -> Any:
        return REPLACEMENTS.get((self.change, self.version), {}).get(original, original)

    def call_bank(self, operation: str, request: Reference) -> dict[str, int]:
        attempt = pawl.attempt()
        body = {"operation": operation, "order": request.order, "cents": request.value(), "version": self.version}
        body.update(key=attempt.idempotency_key, compensatedKey=attempt.compensated_key, service=self.service)
        with contextlib.closing(http.client.HTTPConnection(self.bank)) as connection:
            connection.request("POST", "/", json.dumps(body).encode())
            response = connection.getresponse()
            if response.status != http.client.OK:
                raise ConnectionError("the bank is unavailable")
            return json.load(response)
