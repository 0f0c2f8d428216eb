"""A retry of a classic batch repeats only its failed items."""

import pytest

import pawl
from pawl.testing import Sandbox

debits: dict[str, str] = {}  # the employee for each idempotency key
salaries: dict[str, str] = {}
closed_accounts = {"bob"}


@pawl.step
def credit_employer(employee: str) -> None:
    debits.pop(pawl.attempt().compensated_key, None)


@pawl.step(compensation=credit_employer)
def debit_employer(employee: str) -> None:
    debits[pawl.attempt().idempotency_key] = employee


@pawl.step
def send_salary(employee: str) -> None:
    if employee in closed_accounts:
        raise pawl.Terminal("the account is closed")
    salaries[pawl.attempt().idempotency_key] = employee


@pawl.function(strict=True)
def pay_employee(employee: str) -> None:
    debit_employer(employee)
    send_salary(employee)


@pawl.function(strict=True)
def payroll(month: str, employees: list[str]) -> None:
    def attempt(employee: str) -> str | None:
        try:
            pay_employee.options(key=f"{month}/{employee}")(employee)
        except pawl.StepFailed:
            return employee
        return None

    if unpaid := [name for name in pawl.each(attempt, employees) if name]:
        raise pawl.Terminal(f"unpaid: {unpaid}")


def test_a_closed_account_reverses_only_its_own_salary() -> None:
    with Sandbox(payroll, pay_employee, debit_employer, credit_employer, send_salary):
        run = payroll.start("2027-01", ["ada", "bob", "eve"])
        with pytest.raises(pawl.ExecutionFailed, match=r"unpaid: \['bob'\]"):
            run.result()
        assert sorted(debits.values()) == sorted(salaries.values()) == ["ada", "eve"]

        closed_accounts.clear()
        run.retry(steps="pay_employee")
        run.result()
    assert sorted(debits.values()) == sorted(salaries.values()) == ["ada", "bob", "eve"]
