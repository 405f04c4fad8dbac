"""The chart, as helm renders it, configures nodes that start."""

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.needs import need
from trio_dynomite.config import Settings, load
from trio_dynomite.membership.seeds import DnsSeeds

pytestmark = [pytest.mark.slow, pytest.mark.thorough]

CHART = Path(__file__).parents[3] / "deploy" / "helm" / "trio-dynomite"


def render(chart: Path = CHART, **values: Any) -> dict[str, Any]:
    """The objects by kind and name."""
    command = [need("helm"), "template", "db", str(chart), "--values", "-"]
    done = subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in yaml.safe_load_all(done.stdout)}


def settings_of(objects: dict[str, Any], folder: Path) -> Settings:
    """The settings of the first pod, with the variables that it gets."""
    path = folder / "cluster.toml"
    path.write_text(objects["ConfigMap/db"]["data"]["db-rack1-0.toml"], encoding="utf-8")
    (container,) = objects["StatefulSet/db-rack1"]["spec"]["template"]["spec"]["containers"]
    return load(path, {one["name"]: one["name"] * 2 for one in container["env"]})


def test_nested_settings_reach_the_node_and_replace_those_of_the_chart(tmp_path: Path) -> None:
    user = {"name": "shop", "rules": "on ~shop:* &<a> +@all", "password": {"env": "SHOP"}}
    given = {
        "cluster": {"name": "other", "seeds": {"dns": "db-nodes", "port": 8101}},
        "access": {"users": [user], "requirepass": 'a "b" \\ é'},
        "admin": {"host": "127.0.0.1"},
        "storage": {"path": "/data/here"},
        "limits": {"multibulk": 2_000_000, "clients": None},
        "repair": {"read_chance": 0.5},
    }
    settings = settings_of(render(settings=given, env=[{"name": "SHOP", "value": "x"}]), tmp_path)

    assert (settings.cluster.name, settings.cluster.seeds) == ("other", DnsSeeds(name="db-nodes"))
    assert [one.name for one in settings.access.users] == ["shop"]
    assert (settings.admin.host, settings.storage.path) == ("127.0.0.1", "/data/here")
    assert (settings.limits.multibulk, settings.repair.read_chance) == (2_000_000, 0.5)


@pytest.mark.parametrize(("ipv6", "host"), [(False, "0.0.0.0"), (True, "::")])
def test_nodes_listen_on_all_addresses_of_the_family(ipv6: bool, host: str, tmp_path: Path) -> None:
    settings = settings_of(render(ipv6=ipv6), tmp_path)
    assert settings.admin.host == settings.nodes[0].host == host


def test_helm_chart_renders_identically_each_time_with_an_existing_secret() -> None:
    values = {"existingSecret": "mine", "serviceMonitor": {"enabled": True}}
    assert render(**values) == render(**values)


def test_the_service_monitor_reads_each_node_once_as_a_viewer(tmp_path: Path) -> None:
    objects = render(serviceMonitor={"enabled": True})
    monitor = objects["ServiceMonitor/db"]["spec"]
    wanted = monitor["selector"]["matchLabels"].items()
    chosen = [name for name, one in objects.items() if wanted <= one["metadata"]["labels"].items()]

    assert chosen == ["Service/db-nodes"]
    assert monitor["endpoints"][0]["authorization"]["credentials"]["key"] in objects["Secret/db"]["data"]
    assert [one.role for one in settings_of(objects, tmp_path).admin.tokens] == ["viewer"]


def test_helm_chart_refuses_an_empty_setting_and_names_it() -> None:
    with pytest.raises(AssertionError, match=r"settings\.access\.requirepass is empty"):
        render(settings={"access": {"requirepass": ""}})


def hooks(folder: Path, racks: int, pods: int) -> dict[str, list[str]]:
    """The commands of each hook, in an upgrade from so many racks and pods to two racks of two."""
    labels = {"app.kubernetes.io/name": "trio-dynomite"}
    items = [
        {
            "metadata": {
                "name": f"{name}-rack{rack + 1}",
                "labels": labels | {"app.kubernetes.io/instance": name},
            },
            "spec": {"replicas": pods},
        }
        for name in ("db", "other")
        for rack in range(racks)
    ]
    helpers = shutil.copytree(CHART, folder / "chart") / "templates" / "_helpers.tpl"
    text = helpers.read_text(encoding="utf-8")
    lookup = 'lookup "apps/v1" "StatefulSet" .Release.Namespace ""'
    helpers.write_text(text.replace(lookup, ".Values.found"), encoding="utf-8")
    found = {}
    for job in render(folder / "chart", found={"items": items}, racks=2, nodesPerRack=2).values():
        if job["kind"] == "Job":
            command = job["spec"]["template"]["spec"]["containers"][0]["command"][-1]
            steps = re.findall(r"trio-dynomite (.*?) --at db-rack1-0\.db-nodes\.", command)
            found[job["metadata"]["annotations"]["helm.sh/hook"]] = steps
    return found


ADOPT = "rebalance --adopt --no-wait"


@pytest.mark.parametrize(
    ("racks", "pods", "expected"),
    [
        (2, 2, {}),
        (2, 4, {"pre": [ADOPT, "remove db-rack1-2 db-rack1-3 db-rack2-2 db-rack2-3 --ignore-unknown"]}),
        (3, 2, {"pre": [ADOPT, "remove db-rack3-0 db-rack3-1 --ignore-unknown --whole-racks"]}),
        (2, 1, {"pre": [ADOPT], "post": ["rebalance --add db-rack1-1 --add db-rack2-1 --no-wait"]}),
    ],
)
def test_upgrade_moves_slots_before_scale_in_and_after_scale_out(
    racks: int, pods: int, expected: dict[str, list[str]], tmp_path: Path
) -> None:
    found = hooks(tmp_path, racks, pods)
    assert found == {f"{when}-upgrade": steps for when, steps in expected.items()}


def test_the_values_of_backups_reach_the_nodes(tmp_path: Path) -> None:
    objects = render(
        backup={"existingClaim": "shared", "existingSecret": "s3"}, settings={"backup": {"keep": 3}}
    )
    pod, backup = (
        objects["StatefulSet/db-rack1"]["spec"]["template"]["spec"],
        settings_of(objects, tmp_path).backup,
    )

    assert (backup.destination, backup.every, backup.keep) == ("/backups", 86400, 3)
    assert {"name": "backups", "persistentVolumeClaim": {"claimName": "shared"}} in pod["volumes"]
    assert {"name": "backups", "mountPath": "/backups"} in pod["containers"][0]["volumeMounts"]
    assert pod["containers"][0]["envFrom"] == [{"secretRef": {"name": "s3"}}]
    assert settings_of(render(), tmp_path).backup.destination is None
