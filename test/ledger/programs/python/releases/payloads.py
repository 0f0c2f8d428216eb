"""The versions of each payload type. The method `value` returns the amount that a payload carries, in cents."""

from dataclasses import dataclass

from pydantic import BaseModel, Field


class Reference(BaseModel):
    order: str

    def value(self) -> int:
        return 0


class Order(Reference):
    postage: int = 0

    def value(self) -> int:
        return self.postage


class RenamedOrder(Reference):
    delivery: int = 0

    def value(self) -> int:
        return self.delivery


class CompatibleOrder(Order, RenamedOrder):
    def value(self) -> int:
        return self.postage or self.delivery


class Quote(BaseModel):
    total: int
    discount: int = 0

    def value(self) -> int:
        return self.total - self.discount


class QuoteWithNote(Quote):
    note: str = ""


class RenamedQuote(BaseModel):
    total: int
    rebate: int = 0

    def value(self) -> int:
        return self.total - self.rebate


class CompatibleQuote(Quote, RenamedQuote):
    def value(self) -> int:
        return self.total - (self.discount or self.rebate)


@dataclass
class Approval:
    tip: int = 0

    def value(self) -> int:
        return self.tip


@dataclass
class ApprovalWithNote(Approval):
    note: str = ""


@dataclass
class RenamedApproval:
    gratuity: int = 0

    def value(self) -> int:
        return self.gratuity


@dataclass
class CompatibleApproval(Approval, RenamedApproval):
    def value(self) -> int:
        return self.tip or self.gratuity


class Payment(Reference):
    cents: int = 0

    def value(self) -> int:
        return self.cents


class PaymentWithNote(Payment):
    note: str = ""


class PaymentWithCoupon(Payment):
    # Without a coupon, the encoding must equal that of the calls that the old release has recorded.
    coupon: int = Field(default=0, exclude_if=lambda coupon: coupon == 0)

    def value(self) -> int:
        return self.cents - self.coupon


class RenamedPayment(Reference):
    amount: int = 0

    def value(self) -> int:
        return self.amount


class CompatiblePayment(Payment, RenamedPayment):
    def value(self) -> int:
        return self.cents or self.amount


@dataclass
class Shipment:
    parcel: str


@dataclass
class ShipmentWithCarrier(Shipment):
    carrier: str


@dataclass
class CompatibleShipment(Shipment):
    carrier: str = ""


# For a change and a version, this table maps each original type to the type that the release declares instead.
REPLACEMENTS: dict[tuple[str, str], dict[type, type]] = {
    ("add-fields", "new"): {Quote: QuoteWithNote, Approval: ApprovalWithNote},
    ("remove-fields", "old"): {Quote: QuoteWithNote, Approval: ApprovalWithNote},
    ("rename-input", "new"): {Order: RenamedOrder},
    ("rename-input", "compatible"): {Order: CompatibleOrder},
    ("rename-result", "new"): {Quote: RenamedQuote},
    ("rename-result", "compatible"): {Quote: CompatibleQuote},
    ("rename-signal", "new"): {Approval: RenamedApproval},
    ("rename-signal", "compatible"): {Approval: CompatibleApproval},
    ("require-signal-field", "new"): {Shipment: ShipmentWithCarrier},
    ("require-signal-field", "compatible"): {Shipment: CompatibleShipment},
    ("add-argument", "guarded"): {Payment: PaymentWithCoupon},
    ("add-default-argument", "new"): {Payment: PaymentWithNote},
    ("remove-argument", "old"): {Payment: PaymentWithNote},
    ("rename-argument", "new"): {Payment: RenamedPayment},
    ("rename-argument", "compatible"): {Payment: CompatiblePayment},
}
