"""Resizes the images of an album in parallel."""

import pawl


@pawl.step
def resize(image: str) -> str:
    """A placeholder for the real work. It returns the path of the thumbnail."""
    return f"thumbnails/{image}"


@pawl.durable
def resize_all(images: list[str]) -> list[str]:
    """Resizes at most ten images at once, and returns the thumbnails in the order of the images."""
    return pawl.each(resize, images, limit=10)


if __name__ == "__main__":
    pawl.serve()
