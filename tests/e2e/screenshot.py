"""`make screenshot`: the web page and `status` during real upgrades. Not run by `make e2e`."""

from pathlib import Path

from playwright.sync_api import expect

from tests.e2e.example_images import EXAMPLES, example_images
from tests.e2e.example_reader import provide_volume
from tests.e2e.kept_load import KeptLoad
from tests.e2e.manifests import GO, MOVE, Options
from tests.e2e.namespace import RESTRICTED, Namespace
from tests.e2e.pipeline import PLUGIN, Pipeline
from tests.e2e.terminal_picture import picture, recorded
from tests.e2e.web_page import web_page
from tests.e2e.workload import Workload

PICTURE = Path(__file__).resolve().parents[2] / "docs/images/dashboard.png"
STATUS = PICTURE.with_name("status.svg")
ORDERS = "CREATE TABLE orders (id serial)"
MOST_BYTES = 200_000
PODS = '{namespace="$(namespace)", pod=~"$(pods)"}'
METRICS = [
    {"name": name, "query": f"ceil({query})", "success": success, "intervalSeconds": 5, "count": 3}
    for name, query, success in (
        (
            "cpu-millicores",
            f"1000 * max(rate(hotupgrade_agent_process_cpu_seconds_total{PODS}[30s]))",
            "result < 100",
        ),
        ("memory-mib", f"max(hotupgrade_agent_container_memory_bytes{PODS}) / 2^20", "result < 48"),
    )
]
STEPS = [
    {"setWeight": 40},
    {"analysis": {"metrics": [each["name"] for each in METRICS]}},
    {"pause": {}},
    {"setWeight": 80},
    {"pause": {"durationSeconds": 300}},
]


def test_picture_of_an_upgrade(cluster, artifacts, prometheus):
    cluster.create_namespace("shop", RESTRICTED)
    namespace = Namespace(cluster, "shop")
    limited = {"requests": {"memory": "32Mi"}, "limits": {"memory": "64Mi"}}
    options = Options(replicas=4, resources=limited, max_concurrent="100%", handoff=MOVE)
    with namespace.at_end:
        workload = Workload(namespace, "web", GO, options)
        workload.upgrade(artifacts.spec("v2", "1.8.1"))
        for _ in range(6):
            KeptLoad(namespace, "web")
        upgrade = workload.hot_upgrade(artifacts.spec("v4", "1.8.2"), steps=STEPS)
        upgrade["spec"]["handoff"]["rollbackWindowSeconds"] = 60
        provider = {"prometheus": {"address": prometheus.url}}
        upgrade["spec"]["analysis"] = {"provider": provider, "metrics": METRICS}
        namespace.apply(upgrade)
        namespace.until("the pause", lambda: namespace.status("web").current_step_index == 2)
        with web_page("--namespace", "shop") as page:
            page.set_viewport_size({"width": 1360, "height": 852})
            page.get_by_role("link", name="web Paused").click()
            expect(page.locator(".pod .share")).to_have_text(["60 %", "40 %"] * 4)
            PICTURE.parent.mkdir(exist_ok=True)
            page.screenshot(path=PICTURE, animations="disabled")
    assert PICTURE.stat().st_size < MOST_BYTES


def test_picture_of_the_status(cluster, operator, tmp_path):
    """Releases the example of PostgreSQL while its client writes."""
    cluster.create_namespace("orders", {})
    namespace = Namespace(cluster, "orders")
    pipeline = Pipeline(namespace, "StatefulSet", "db")
    watch = ("status", "db", "--namespace", namespace.name, "--watch")
    with example_images(cluster, tmp_path) as images, namespace.at_end:
        images.push("library/postgres")
        provide_volume(cluster, namespace.name, "data-db-0")
        namespace.kubectl("apply", "-f", str(EXAMPLES / "postgresql/postgresql.yaml"))
        pipeline.until_rolled_out()
        pipeline.until_released(enabled=True)
        with recorded(PLUGIN, *watch) as screens:
            namespace.kubectl("exec", "db-0", "-c", "db", "--", "psql", "-c", ORDERS)
            namespace.kubectl("apply", "-f", str(EXAMPLES / "postgresql/client.yaml"))
            namespace.kubectl("wait", "pod/db-client", "--for=condition=Ready", "--timeout=3m")
            before = namespace.pod("db-0").uid
            pipeline.set_image("postgres:15.14-bookworm")
            pipeline.until_released(enabled=True)
        assert namespace.pod("db-0").uid == before
    during = [each for each in screens if "db in orders: Upgrading" in each.plain]
    assert during, [each.plain for each in screens]
    STATUS.write_text(picture(" ".join(("kubectl hotupgrade", *watch)), during[-1]))
