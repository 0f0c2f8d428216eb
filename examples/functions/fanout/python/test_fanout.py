from fanout import resize, resize_all

from pawl.testing import Sandbox


def test_thumbnails_keep_their_order_after_a_crash(pawl_sandbox: Sandbox) -> None:
    images = [f"{number}.jpg" for number in range(25)]
    pawl_sandbox.crash_after(resize)
    assert resize_all.run(images) == [f"thumbnails/{image}" for image in images]
