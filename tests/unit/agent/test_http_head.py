"""The head of a response."""

from hotupgrade_agent.http.head import parse


def test_lines_that_begin_with_white_space_go_on_with_the_one_before() -> None:
    count = 1 << 18  # as many as fit into the largest head
    head = parse([b"HTTP/1.1 200 OK", b"x-long: a", *[b" b"] * count, b"x-next: c"])
    assert head.get("x-long") == "a" + " b" * count
    assert head.get("x-next") == "c"
