"""The chart, as helm renders it, configures nodes that start."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests import released
from tests.needs import need
from tests.unit.deploy.test_files import TOP, is_durable
from trio_dynomite.cli import _parsers
from trio_dynomite.config import Settings, load
from trio_dynomite.membership.seeds import DnsSeeds
from trio_dynomite.network.issuing import of_secret

pytestmark = [pytest.mark.slow, pytest.mark.thorough]

CHART = TOP / "deploy" / "helm" / "trio-dynomite"


def render(chart: Path = CHART, *options: str, **values: Any) -> dict[str, Any]:
    """The objects by kind and name."""
    command = [need("helm"), "template", "db", str(chart), "--values", "-", *options]
    done = subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return {f"{one['kind']}/{one['metadata']['name']}": one for one in yaml.safe_load_all(done.stdout)}


def container_of(objects: dict[str, Any], name: str = "StatefulSet/db-rack1") -> dict[str, Any]:
    (container,) = objects[name]["spec"]["template"]["spec"]["containers"]
    return dict(container)


def variables_of(container: dict[str, Any]) -> dict[str, str]:
    return {one["name"]: one.get("value", one["name"] * 2) for one in container["env"]}


def config_of(objects: dict[str, Any]) -> dict[str, Any]:
    """The ConfigMap that the first pod mounts."""
    volumes = objects["StatefulSet/db-rack1"]["spec"]["template"]["spec"]["volumes"]
    (name,) = [one["configMap"]["name"] for one in volumes if one["name"] == "config"]
    return dict(objects[f"ConfigMap/{name}"])


def file_of(objects: dict[str, Any], folder: Path) -> Path:
    path = folder / "cluster.toml"
    path.write_text(config_of(objects)["data"]["db-rack1-0.toml"], encoding="utf-8")
    return path


def settings_of(objects: dict[str, Any], folder: Path) -> Settings:
    """The settings of the first pod, with the variables that it gets."""
    return load(file_of(objects, folder), variables_of(container_of(objects)))


def test_the_defaults_are_durable_and_encrypted_for_the_names_of_the_services(tmp_path: Path) -> None:
    settings = settings_of(render(), tmp_path)
    assert is_durable(settings)
    assert (settings.peer_tls, settings.tls.ports, settings.admin.is_open) == ("all", None, False)
    assert {"db", "db.default", "db.default.svc.cluster.local", "db-nodes"} <= {*settings.tls.names}
    more = settings_of(render(settings={"tls": {"names": ["db.example.com"]}}), tmp_path)
    assert {*more.tls.names} == {*settings.tls.names, "db.example.com"}


def test_the_command_in_the_notes_prints_the_ca_that_hooks_trust(tmp_path: Path) -> None:
    command = [need("helm"), "install", "db", str(CHART), "--dry-run=client"]
    notes = subprocess.run(command, capture_output=True, text=True, check=True).stdout.partition("NOTES:")[2]
    assert "exec db-rack1-0 -- trio-dynomite certs ca /etc/trio-dynomite/db-rack1-0.toml > ca.pem" in notes

    objects = render()
    variables = variables_of(container_of(objects))
    command = [sys.executable, "-m", "trio_dynomite", "certs", "ca", str(file_of(objects, tmp_path))]
    done = subprocess.run(command, cwd=TOP, env=variables, capture_output=True, text=True, check=True)
    assert done.stdout == of_secret(variables["TRIO_DYNOMITE__PEERS__SECRET"].encode())


def upgrade_values() -> dict[str, Any]:
    section = (TOP / "docs" / "containers.md").read_text(encoding="utf-8").partition("### Upgrade from")[2]
    return dict(yaml.safe_load(section.partition("```yaml")[2].partition("```")[0]))


def test_the_values_for_an_upgrade_keep_plain_text(tmp_path: Path) -> None:
    objects = render(serviceMonitor={"enabled": True}, **upgrade_values())
    settings = settings_of(objects, tmp_path)
    assert (settings.peer_tls, settings.encrypts_gossip, settings.tls.ports) == ("none", False, ())
    assert "scheme" not in objects["ServiceMonitor/db"]["spec"]["endpoints"][0]


@pytest.mark.parametrize("has_values", [False, True])
def test_an_image_of_the_last_release_keeps_its_storage_and_levels_with_the_new_files(
    has_values: bool, tmp_path: Path
) -> None:
    objects = render(**upgrade_values() if has_values else {})
    variables = variables_of(container_of(objects))
    variables.pop("TRIO_DYNOMITE__TLS__NAMES", None)
    program = (
        "import os, sys; from trio_dynomite.config import load; found = load(sys.argv[1], os.environ);"
        " print(found.storage.engine, found.consistency.read.name, found.consistency.write.name)"
    )
    command = [sys.executable, "-c", program, str(file_of(objects, tmp_path))]
    folder = released.code_of(released.LATEST)
    done = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
    assert done.stdout == "rocksdb DC_QUORUM DC_QUORUM\n", done.stderr


@pytest.mark.parametrize(
    ("values", "secret"),
    [({"tlsSecret": "mine"}, "mine"), ({"serviceMonitor": {"enabled": True, "caSecret": "ca"}}, "ca")],
)
def test_the_service_monitor_verifies_a_name_of_the_nodes(
    values: dict[str, Any], secret: str, tmp_path: Path
) -> None:
    objects = render(**{"serviceMonitor": {"enabled": True}, **values})
    (endpoint,) = objects["ServiceMonitor/db"]["spec"]["endpoints"]
    names = settings_of(objects, tmp_path).tls.names or ["any.db-nodes.default.svc.cluster.local"]

    assert endpoint["scheme"] == "https"
    assert endpoint["tlsConfig"].pop("serverName") in names
    assert endpoint["tlsConfig"] == {"ca": {"secret": {"name": secret, "key": "ca.crt"}}}


def test_helm_chart_refuses_an_admin_port_that_its_probes_cannot_reach() -> None:
    with pytest.raises(AssertionError, match="has admin_port"):
        render(settings={"tls": {"ports": ["admin_port"]}})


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


def test_other_files_get_another_name_and_only_they() -> None:
    def name(**values: Any) -> str:
        return str(config_of(render(**values))["metadata"]["name"])

    assert name() == name(image={"tag": "other"})
    assert (
        len({name(), name(serviceMonitor={"enabled": True}), name(settings={"limits": {"clients": 9}})}) == 3
    )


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


def test_an_ordinary_job_creates_the_cluster_of_all_pods_before_they_are_ready() -> None:
    objects = render(nodesPerRack=2)
    _, name, *typed = container_of(objects, "Job/db-create")["command"][-1].split()
    options = _parsers.parser_of(name).parse_args(typed)
    mounts = {one["mountPath"]: one for one in container_of(objects)["volumeMounts"]}

    assert (name, options.nodes) == ("create", 6)
    assert options.at == "https://db-rack1-0.db-nodes.default.svc.cluster.local:22222"
    assert "annotations" not in objects["Job/db-create"]["metadata"], "a hook would wait for ready pods"
    assert objects["Service/db-nodes"]["spec"]["publishNotReadyAddresses"]
    assert objects["StatefulSet/db-rack1"]["spec"]["podManagementPolicy"] == "Parallel"
    assert mounts["/etc/trio-dynomite"]["readOnly"], "or pods would create a cluster by themselves"


def test_no_job_creates_a_cluster_after_the_installation() -> None:
    assert "Job/db-create" not in render(CHART, "--is-upgrade") | render(createCluster=False)


@pytest.mark.parametrize(
    "settings",
    [
        {"storage": {"engine": "memory"}},
        {"storage": {"engine": "memory", "snapshot_every": "1m"}},
        {"storage": {"engine": "memcached"}},
        {"storage": {"engine": "redis"}},
        {"storage": {"engine": "redis"}, "redis": {"append_only": "no"}},
    ],
)
def test_only_pods_that_keep_data_need_the_job(settings: dict[str, Any], tmp_path: Path) -> None:
    objects = render(settings=settings)
    assert ("Job/db-create" in objects) == bool(settings_of(objects, tmp_path).durable_nodes)


def test_the_job_has_an_admin_token_that_replaces_the_charts() -> None:
    variables = [{"name": "OTHER", "value": "x"}, {"name": "MINE", "value": "y"}]
    named = render(settings={"admin": {"token": {"env": "MINE"}}}, env=variables)
    stated = render(settings={"admin": {"token": "z"}})

    token = "TRIO_DYNOMITE_ADMIN_TOKEN"
    assert container_of(named, "Job/db-create")["env"][:2] == [
        variables[1],
        {"name": token, "value": "$(MINE)"},
    ]
    assert variables_of(container_of(stated, "Job/db-create"))[token] == "z"


def resized(folder: Path, racks: int, pods: int, **values: Any) -> dict[str, Any]:
    """The objects of an upgrade from so many racks and pods to two racks of two."""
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
    return render(folder / "chart", "--is-upgrade", found={"items": items}, racks=2, nodesPerRack=2, **values)


def hooks(folder: Path, racks: int, pods: int) -> dict[str, list[str]]:
    """The commands of each hook."""
    found = {}
    for job in resized(folder, racks, pods).values():
        if job["kind"] == "Job":
            command = job["spec"]["template"]["spec"]["containers"][0]["command"][-1]
            steps = re.findall(r"trio-dynomite (.*?) --at https://db-rack1-0\.db-nodes\.", command)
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


@pytest.mark.parametrize(
    ("values", "scheme", "options", "has_peer_secret"),
    [
        ({}, "https://", "", True),
        ({"tlsSecret": "mine"}, "https://", " --ca /certs/ca.crt --cert /certs/tls.pem", False),
        ({"settings": {"tls": {"ports": []}}}, "", "", False),
        ({"tlsSecret": "mine", "settings": {"tls": {"ports": ["client_port"]}}}, "", "", False),
    ],
)
def test_a_hook_has_what_it_needs_to_trust_the_admin_port(
    values: dict[str, Any], scheme: str, options: str, has_peer_secret: bool, tmp_path: Path
) -> None:
    job = container_of(resized(tmp_path, 2, 1, **values), "Job/db-pre-resize")
    at = job["command"][-1].partition(" --at ")[2]
    assert at == f"{scheme}db-rack1-0.db-nodes.default.svc.cluster.local:22222{options}"
    assert ("TRIO_DYNOMITE__PEERS__SECRET" in variables_of(job)) == has_peer_secret
    assert job.get("volumeMounts") == ([{"name": "certs", "mountPath": "/certs"}] if options else None)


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
