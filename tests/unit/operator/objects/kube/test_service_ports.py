"""On which ports the Services of a pod keep clients away while it is not ready."""

import msgspec
import pytest

from hotupgrade_api.stop_first import ServicePorts
from hotupgrade_operator.objects.kube.pod_spec import PodSpec
from hotupgrade_operator.objects.kube.service_ports import Service, service_ports

LABELS = {"app": "db", "hotupgrade.io/revision": "old"}


def service(*ports, publishes=False, selector=None, **more):
    spec = {"selector": selector or {"app": "db"}, "publishNotReadyAddresses": publishes, **more}
    spec["ports"] = [{"port": 1, "targetPort": each} for each in ports]
    return msgspec.convert({"spec": spec}, Service)


PEERS = service(5432, 7000, publishes=True, clusterIP="None")


@pytest.mark.parametrize(
    ("services", "published", "guarded"),
    [
        ([PEERS], [5432, 7000], []),
        ([PEERS, service("sql")], [7000], [5432]),
        ([PEERS, service("missing")], [5432, 7000], []),
        ([PEERS, service(0)], [5432, 7000], [1]),
        ([PEERS, service(5432, selector={"app": "other"})], [5432, 7000], []),
        ([PEERS, service(5432, type="ExternalName")], [5432, 7000], []),
        ([service(5432, selector={"app": "db", "hotupgrade.io/revision": "new"})], [], [5432]),
    ],
)
def test_one_ordinary_service_guards_its_ports(services, published, guarded):
    found = service_ports(services, LABELS, {"sql": 5432})
    assert found == ServicePorts(published=published, guarded=guarded)


@pytest.mark.parametrize("services", [[], [Service()], [PEERS, service(clusterIP="None")]])
def test_all_ports_are_guarded_if_clients_may_take_only_the_address(services):
    assert service_ports(services, LABELS, {}) is None


def test_name_of_a_port_belongs_to_the_first_container_that_has_it():
    def container(number):
        return {"name": "c", "ports": [{"name": "sql", "containerPort": number}]}

    spec = {"containers": [container(1), container(2)], "initContainers": [container(3)]}
    assert msgspec.convert(spec, PodSpec).named_ports() == {"sql": 1}
