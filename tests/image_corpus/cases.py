"""The releases that are tried, and how each must come to the pods."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from tests.cluster.images import debian
from tests.cluster.images.artifacts import NGINX_PATH, artifact
from tests.image_corpus import layouts
from tests.image_corpus.layouts import Content, Layout

Change = Callable[[Content], Content]


def _unchanged(content: Content) -> Content:
    return content


@dataclass(frozen=True)
class Case:
    """says: a part of the condition Ready. both: changes both images. second: changes the second
    one, which also has the given versions of its code and of its page."""

    layout: Layout
    release: str
    hot: bool
    says: str
    code: int = 2
    page: int = 1
    both: Change = _unchanged
    second: Change = _unchanged

    @property
    def app(self) -> str:
        return "nginx" if self.layout is layouts.nginx else NAMES[self.layout]

    def images(self) -> tuple[Content, Content]:
        first, second = self.layout(1, 1), self.layout(self.code, self.page)
        return self.both(first), self.second(self.both(second))


NAMES: dict[Layout, str] = {
    layouts.python: "Python",
    layouts.node: "Node.js",
    layouts.go: "Go",
    layouts.java: "Java",
    layouts.ruby: "Ruby",
    layouts.dotnet: ".NET",
    layouts.shell: "BusyBox",
}
BROUGHT = {layouts.java: "/app.jar", layouts.ruby: "/rails"}


def _file(path: str, content: bytes) -> Change:
    return lambda image: replace(image, files={**image.files, path: content})


def _reads_by_absolute_path(image: Content) -> Content:
    code = image.files["/app/server.py"].replace(b'HERE / "page.txt"', b'"/app/page.txt"')
    return _file("/app/server.py", code)(image)


def _of_every_layout() -> Iterator[Case]:
    for layout in NAMES:
        brought = f"a hot upgrade brought {BROUGHT.get(layout, '/app')}"
        yield Case(layout, "code and assets", True, brought, page=2)
        system = _file("/etc/release", b"system-2")
        yield Case(layout, "code and a system file", False, "/etc/release differs", second=system)


BROUGHT_APP = "a hot upgrade brought /app"
CASES = (
    *_of_every_layout(),
    Case(
        layouts.shell,
        "code, with a `VOLUME` below the folder",
        True,
        BROUGHT_APP,
        both=lambda image: replace(image, volumes=("/app/tmp",)),
    ),
    Case(
        layouts.shell,
        "code, behind a script with `cd /app`",
        False,
        "/entrypoint.sh contains the path /app",
        both=_file("/entrypoint.sh", b'#!/bin/sh\ncd /app\nexec "$@"\n'),
    ),
    Case(
        layouts.python,
        "assets that the code reads by an absolute path",
        False,
        "/app/server.py contains the path /app/page.txt",
        code=1,
        page=2,
        both=_reads_by_absolute_path,
    ),
    Case(
        layouts.python,
        "only the value of an `ENV`",
        True,
        BROUGHT_APP,
        code=1,
        second=lambda image: replace(image, variables={**image.variables, "RELEASE": "2"}),
    ),
    Case(
        layouts.python,
        "code, and one `ENV` less",
        False,
        "ENV DEBUG was removed",
        second=lambda image: replace(image, variables={"RELEASE": "1"}),
    ),
    Case(
        layouts.python,
        "code and `USER`",
        False,
        "USER differs",
        second=lambda image: replace(image, user=1001),
    ),
)


def _next_nginx(image: Content) -> Content:
    return _file(f"/{NGINX_PATH}", artifact("nginx").file.read_bytes())(image)


def _whole(layout: Layout, release: str, second: Change, both: Change = _unchanged) -> Case:
    return Case(layout, release, True, "", page=2, both=both, second=second)


def _as_user(user: int) -> Change:
    return lambda image: replace(image, user=user)


def _on_debian(image: Content) -> Content:
    return replace(image, base=(debian.base(),))


# With scope Image, every release is hot.
WHOLE_CASES = (
    _whole(layouts.go, "the base image, from none to Debian", _on_debian),
    _whole(
        layouts.python,
        "the runtime, from 3.11 to 3.12",
        lambda image: replace(image, base=layouts.next_python()),
    ),
    _whole(layouts.python, "`USER`, from root to another", _as_user(layouts.USER), _as_user(0)),
    _whole(layouts.nginx, "nginx and its pages", _next_nginx),
    _whole(layouts.nginx, "the same, without root", _next_nginx, _as_user(layouts.USER)),
    *(replace(case, hot=True, says="") for case in CASES),
)
