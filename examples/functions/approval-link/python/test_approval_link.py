import pytest
from approval_link import Answer, approve_by_link, send_links

from pawl.testing import Sandbox


@pytest.mark.pawl(approve_by_link, send_links)
def test_the_first_valid_answer_decides(pawl_sandbox: Sandbox) -> None:
    urls: dict[str, str] = {}
    pawl_sandbox.mock(send_links, lambda manager, cents, answer: urls.update({manager: answer.url()}))
    answered, ignored = (approve_by_link.start(manager, 4200) for manager in ("Ada", "Bob"))
    pawl_sandbox.advance()

    assert pawl_sandbox.post_callback(urls["Ada"], {"decision": "maybe"}) == 400
    assert pawl_sandbox.post_callback(urls["Ada"], Answer("approve")) == 204
    assert pawl_sandbox.post_callback(urls["Ada"], Answer("reject")) == 409
    assert (answered.result(), ignored.result()) == ("approved", "expired")
    assert pawl_sandbox.post_callback(urls["Bob"], Answer("approve")) == 410
