import json
import subprocess
from dataclasses import dataclass

import pytest
from pydantic import BaseModel
from support import BINARY, DEADLINE

import pawl

OLD_KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
NEW_KEY = "ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8="
DOCUMENTED = "pawl:enc:v1:71f4cec1:ERKKBHSmKELbuTLE5hFgE877tDxIsPjpPGSVOR2GYvGHyuvP24vKW1d-eITlAur3CoU"


@dataclass
class Card:
    number: str


class Payment(BaseModel):
    card: pawl.Sealed[Card]
    spare: pawl.Sealed[Card] | None = None


def test_values_survive_a_key_rotation():
    old, rotated = pawl.PayloadKeys(OLD_KEY), pawl.PayloadKeys(f"\ufeff{NEW_KEY}, # 2027\r\n{OLD_KEY}")
    card = Card("4242 4242")
    assert rotated.decrypt(pawl.Sealed(DOCUMENTED, Card)) == rotated.decrypt(old.encrypt(card)) == card
    assert rotated.decrypt(DOCUMENTED) == {"number": "4242 4242"}
    assert old.encrypt(card) != old.encrypt(card)
    with pytest.raises(pawl.PayloadError, match="unknown payload key " + rotated.encrypt(card).key_id):
        old.decrypt(rotated.encrypt(card))


def test_bad_keys_and_values_are_rejected_without_quoting_them():
    for text, problem in [("# none", "no key"), (OLD_KEY[4:], "1 is not 32 bytes"), (f"{OLD_KEY} " * 2, "same id")]:
        with pytest.raises(ValueError, match=problem):
            pawl.PayloadKeys(text)
    keys = pawl.PayloadKeys(OLD_KEY)
    for text in (DOCUMENTED[:21], DOCUMENTED[:-1], DOCUMENTED + "!", DOCUMENTED.replace("ERKK", "ERKL")):
        with pytest.raises(pawl.PayloadError, match="damaged"):
            keys.decrypt(pawl.Sealed(text))
    with pytest.raises(pawl.PayloadError, match=r"^decrypt: the value does not fit into <class 'int'>$"):
        keys.decrypt(pawl.Sealed(DOCUMENTED, int))


def test_the_cluster_stores_only_ciphertext_and_the_cli_decrypts_it(cluster, client, tmp_path):
    (file := tmp_path / "payload.key").write_text(OLD_KEY)
    keys = pawl.PayloadKeys.read(file)

    @pawl.Step
    def last_digits(card: pawl.Sealed[Card]) -> pawl.Sealed[str]:
        return keys.encrypt("ends with " + keys.decrypt(card).number[-4:])

    @pawl.Function
    def sealed_payment(payment: Payment) -> pawl.Sealed[str]:
        return last_digits(payment.card)

    with pawl.Worker(last_digits, sealed_payment, client=client, eager_replay=True):
        run = client.start(sealed_payment, Payment(card=keys.encrypt(Card("1111 4242"))))
        assert keys.decrypt(run.result(DEADLINE)) == "ends with 4242"
        with pytest.raises(pawl.ExecutionFailed, match=r"payment\.card: .*unencrypted value"):
            client.run("sealed_payment", payment={"card": "1111 4242"})
    get = BINARY, "--address", cluster.address, "execution", "get", run.id, "-o", "json"
    stored, decrypted = (json.loads(subprocess.check_output([*get, *f])) for f in ([], ["--payload-key-file", file]))
    for secret in ("1111 4242", "ends with 4242"):
        assert secret not in str(stored)
        assert secret in str(decrypted)
