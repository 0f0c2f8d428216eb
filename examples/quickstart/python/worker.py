import pawl


@pawl.step
def calculate_tax(total: int) -> int:
    return total // 5


@pawl.durable
def process_order(total: int) -> dict:
    tax = calculate_tax(total)
    parcel = pawl.wait_for("fulfilled", dict)
    return {"tax": tax, "parcel": parcel}


if __name__ == "__main__":
    pawl.serve()
