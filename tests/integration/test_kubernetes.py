"""The chart and the sidecar on a real API server, which enforces the Pod Security Standard `restricted`."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests import released
from tests.integration.kubernetes import Kubernetes, Namespace, Object, kubernetes
from tests.unit.deploy.test_chart import CHART, upgrade_values
from tests.unit.deploy.test_files import TOP, is_durable
from trio_dynomite.config import Settings, load
from trio_dynomite.testing.local import wait_until

pytestmark = [pytest.mark.integration, pytest.mark.thorough, pytest.mark.needs("helm")]

PODS = ["db-rack1-0", "db-rack2-0", "db-rack3-0"]
USER = {"name": "shop", "rules": "on ~shop:* +@all", "password": {"env": "SHOP_PASSWORD"}}
SHOP = {"name": "SHOP_PASSWORD", "valueFrom": {"secretKeyRef": {"name": "mine", "key": "password"}}}
MONITORED = {"serviceMonitor": {"enabled": True}}
MONITORS = {
    "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
    "spec": {
        "group": "monitoring.coreos.com",
        "scope": "Namespaced",
        "names": {"kind": "ServiceMonitor", "plural": "servicemonitors"},
        "versions": [
            {
                "name": "v1",
                "served": True,
                "storage": True,
                "schema": {
                    "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
                },
            }
        ],
    },
}
"""In place of the Prometheus Operator's definition. It accepts any fields."""


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kubernetes]:
    with kubernetes(tmp_path_factory.mktemp("kubernetes")) as running:
        running.ask("POST", "customresourcedefinitions", MONITORS)
        yield running


@pytest.fixture
def space(server: Kubernetes) -> Namespace:
    """A namespace with the secret `mine`."""
    namespace = server.restricted_namespace()
    keys = {key: key * 8 for key in ("password", "token", "peers")}
    namespace.ask("POST", "secrets", {"metadata": {"name": "mine"}, "stringData": keys})
    return namespace


def nodes(space: Namespace, names: list[str] = PODS) -> list[Object]:
    """Wait until exactly these nodes have pods."""

    def found() -> dict[str, Object]:
        return {name: one for name, one in space.all("pods").items() if "-rack" in name}

    wait_until(lambda: sorted(found()) == names, f"the pods are {names}")
    return [*found().values()]


def inputs(space: Namespace) -> list[tuple[str, dict[str, str]]]:
    return [space.inputs_of(pod) for pod in nodes(space)]


def settings_of(space: Namespace, name: str, folder: Path) -> Settings:
    file, variables = space.inputs_of(space.ask("GET", f"pods/{name}"))
    (folder / "cluster.toml").write_text(file, encoding="utf-8")
    return load(folder / "cluster.toml", variables)


def replace(space: Namespace, *names: str) -> None:
    """Delete pods, as the manual does after an upgrade."""

    def is_seen() -> bool:
        sets = space.all("statefulsets").values()
        return all([one["status"].get("observedGeneration") == one["metadata"]["generation"] for one in sets])

    wait_until(is_seen, "the controller knows of the upgrade")
    for name in names:
        space.ask("DELETE", f"pods/{name}")
    nodes(space)


def pod_of_job(space: Namespace, job: str) -> str:
    def found() -> list[str]:
        return [name for name in space.all("pods") if name.startswith(f"{job}-")]

    wait_until(found, f"{job} has a pod")
    return found()[0]


def test_the_namespace_refuses_a_pod_that_is_not_restricted(space: Namespace) -> None:
    pod = {"metadata": {"name": "plain"}, "spec": {"containers": [{"name": "plain", "image": "plain"}]}}
    with pytest.raises(AssertionError, match="violates PodSecurity"):
        space.ask("POST", "pods", pod)


def test_the_sidecar_example_gets_its_pods(space: Namespace) -> None:
    example = yaml.safe_load((TOP / "examples" / "sidecar.yaml").read_text(encoding="utf-8"))
    space.ask("POST", "pods", {**example["spec"]["template"], "metadata": {"name": "alone"}})
    space.ask("POST", "deployments", example)

    wait_until(lambda: len(space.all("pods")) == 1 + example["spec"]["replicas"], "the pods are made")


def test_an_installation_makes_nodes_with_valid_settings_and_its_job(
    space: Namespace, tmp_path: Path
) -> None:
    space.helm("install", "db", CHART)

    pod_of_job(space, "db-create")
    for pod in nodes(space):
        settings, (container,) = (
            settings_of(space, pod["metadata"]["name"], tmp_path),
            pod["spec"]["containers"],
        )
        assert is_durable(settings)
        assert container["livenessProbe"]["terminationGracePeriodSeconds"] == 10
        assert pod["spec"]["terminationGracePeriodSeconds"] > settings.timeouts.stop
    assert sorted(space.all("persistentvolumeclaims")) == [f"data-{name}" for name in PODS]


def test_pods_with_all_optional_volumes_are_admitted(space: Namespace) -> None:
    backup = {"existingClaim": "shared", "existingSecret": "mine"}
    space.helm("install", "db", CHART, tlsSecret="mine", backup=backup, ipv6=True, **MONITORED)

    pod_of_job(space, "db-create")
    assert {"certs", "backups"} < {one["name"] for one in nodes(space)[0]["spec"]["volumes"]}


@pytest.mark.parametrize("is_released", [False, True], ids=["from-this-chart", "from-the-last-release"])
def test_an_upgrade_reaches_a_pod_only_when_that_is_replaced(
    is_released: bool, space: Namespace, tmp_path: Path
) -> None:
    space.helm("install", "db", released.chart_of(released.LATEST, tmp_path) if is_released else CHART)
    before, former = inputs(space), {*space.all("configmaps")}
    settings = {"access": {"users": [USER]}, **(upgrade_values()["settings"] if is_released else {})}

    space.helm("upgrade", "db", CHART, "--reuse-values", settings=settings, env=[SHOP], **MONITORED)
    assert inputs(space) == before
    assert "db-create" not in space.all("jobs")

    replace(space, PODS[0])
    space.helm("upgrade", "db", CHART, "--reuse-values")
    (_, variables), *others = inputs(space)
    new = settings_of(space, PODS[0], tmp_path)
    assert others == before[1:]
    assert [one.name for one in (*new.access.users, *new.admin.tokens)] == ["shop", "prometheus"]
    assert variables.items() > before[0][1].items(), "the secrets are the same"

    replace(space, *PODS[1:])
    space.helm("upgrade", "db", CHART, "--reuse-values")
    assert len(left := {*space.all("configmaps")}) == 1
    assert left.isdisjoint(former)


@pytest.mark.parametrize(
    ("values", "secrets"),
    [({"serviceMonitor": {"enabled": False}}, {"db", "mine"}), ({"existingSecret": "mine"}, {"mine"})],
    ids=["no-viewer", "own-secret"],
)
def test_an_upgrade_removes_no_secret_that_a_pod_needs(
    values: dict[str, Any], secrets: set[str], space: Namespace
) -> None:
    space.helm("install", "db", CHART, **MONITORED)
    before = inputs(space)

    space.helm("upgrade", "db", CHART, **values)
    assert inputs(space) == before

    replace(space, *PODS)
    space.helm("upgrade", "db", CHART, **values)
    assert all(["VIEWER_TOKEN" not in variables for _, variables in inputs(space)])
    assert {name for name, one in space.all("secrets").items() if one["type"] == "Opaque"} == secrets


def test_a_rollback_gives_the_former_files_back_and_an_uninstallation_leaves_none(space: Namespace) -> None:
    space.helm("install", "db", CHART, createCluster=False)
    before = inputs(space)
    space.helm("upgrade", "db", CHART, "--reuse-values", settings={"limits": {"clients": 9}})
    replace(space, PODS[0])
    assert inputs(space)[0] != before[0]

    space.helm("rollback", "db")
    replace(space, PODS[0])
    assert inputs(space) == before

    space.helm("uninstall", "db")
    assert space.all("configmaps") == {}


def test_no_pod_stops_until_the_hook_has_moved_its_slots(space: Namespace) -> None:
    space.helm("install", "db", CHART, nodesPerRack=2)
    nodes(space, six := sorted([*PODS, *[name.replace("-0", "-1") for name in PODS]]))

    with ThreadPoolExecutor() as pool:
        upgrade = pool.submit(space.helm, "upgrade", "db", CHART, "--timeout", "2m", nodesPerRack=1)
        hook = pod_of_job(space, "db-pre-resize")
        (container,) = space.ask("GET", f"pods/{hook}")["spec"]["containers"]
        assert "remove db-rack1-1 db-rack2-1 db-rack3-1 " in container["command"][-1]
        assert len(nodes(space, six)) == 6
        space.ask("PATCH", f"pods/{hook}/status", {"status": {"phase": "Succeeded"}})
        upgrade.result()

    assert len(inputs(space)) == 3


def test_the_manuals_steps_for_larger_volumes_keep_the_pods(space: Namespace) -> None:
    space.helm("install", "db", CHART)
    before, ids = inputs(space), [pod["metadata"]["uid"] for pod in nodes(space)]
    space.ask("DELETE", "statefulsets", {"propagationPolicy": "Orphan"})
    wait_until(lambda: not space.all("statefulsets"), "the pods are orphans")

    space.helm("upgrade", "db", CHART, "--reuse-values", "--set", "storage.size=20Gi")

    wait_until(
        lambda: all(["ownerReferences" in pod["metadata"] for pod in nodes(space)]), "they are adopted"
    )
    (claim,) = space.ask("GET", "statefulsets/db-rack1")["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["resources"]["requests"] == {"storage": "20Gi"}
    assert (inputs(space), [pod["metadata"]["uid"] for pod in nodes(space)]) == (before, ids)
