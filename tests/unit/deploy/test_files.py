"""Ports, paths, options and settings in `deploy/` are those of the product. Others check the syntax."""

import re
import subprocess
import tomllib
from pathlib import Path

import pytest
import yaml

from trio_dynomite import __version__
from trio_dynomite.admin.health import ENDPOINTS
from trio_dynomite.cli import _parsers
from trio_dynomite.cli.launch import exits
from trio_dynomite.cli.launch import proxy as launch_proxy
from trio_dynomite.config import NodeSettings, Settings, load
from trio_dynomite.config.load import KEYS
from trio_dynomite.model import Level

TOP = Path(__file__).parents[3]
DEPLOY = TOP / "deploy"
CONTAINER, CHART = DEPLOY / "container", DEPLOY / "helm" / "trio-dynomite"
SECRETS = {"REDIS_PASSWORD": "secret"}
PATHS = {endpoint.path for endpoint in ENDPOINTS}


def text(path: Path) -> str:
    return path.read_text(encoding="utf-8")


def ports(settings: Settings, node: NodeSettings) -> set[int]:
    """All that a node listens at."""
    shard_port = next(member.shard_port for member in settings.members if member.name == node.name)
    return {node.client_port, shard_port, node.peer_port, node.admin_port}


def is_durable(settings: Settings) -> bool:
    levels = {settings.consistency.read, settings.consistency.write}
    storage = settings.storage.engine, settings.rocksdb.durability
    return (storage, levels) == (("rocksdb", "always"), {Level.DC_QUORUM})


def test_image_is_durable_and_needs_tls_with_only_a_password() -> None:
    settings = load(CONTAINER / "cluster.toml", SECRETS)
    assert is_durable(settings)
    assert (settings.tls.ports, settings.admin.is_open) == (None, False)


def test_the_manuals_variables_change_the_settings_of_the_image() -> None:
    manual = text(TOP / "docs" / "containers.md").partition("With a volume of")[0]
    variables = dict(re.findall(r"-e (\w+)=([^ `]*)", manual))
    settings = load(CONTAINER / "cluster.toml", variables)
    assert (settings.tls.names, settings.tls.ports) == (("db", "db.example.com"), ())
    assert settings.admin.token is not None


def test_image_exposes_and_probes_the_configured_ports() -> None:
    image = text(CONTAINER / "Dockerfile")
    settings = load(CONTAINER / "cluster.toml", SECRETS)
    (node,) = settings.nodes
    exposed = re.search(r"^EXPOSE (.*)$", image, re.MULTILINE)
    checked = re.search(r"HTTPConnection\('127.0.0.1', (\d+).*'GET', '(.*?)'", image)
    assert exposed is not None
    assert checked is not None

    assert {int(port.removesuffix("/udp")) for port in exposed[1].split()} == ports(settings, node)
    assert int(checked[1]) == node.admin_port
    assert checked[2] in PATHS
    assert f'"--node", "{node.name}"' in image
    project = tomllib.loads(text(TOP / "pyproject.toml"))["project"]
    extras = re.search(r"^ARG EXTRAS=(.*)$", image, re.MULTILINE)
    assert extras is not None
    assert {*extras[1].split(",")} <= {*project["optional-dependencies"]}
    assert 'ENTRYPOINT ["trio-dynomite"]' in image
    assert "trio-dynomite" in project["scripts"]


def test_dockerfile_copies_only_existing_files_of_the_build_context() -> None:
    sent = [line[1:] for line in text(CONTAINER / "Dockerfile.dockerignore").splitlines() if line[0] == "!"]
    assert [path for path in sent if not (TOP / path).exists()] == []
    for source in re.findall(r"^COPY (deploy\S+)", text(CONTAINER / "Dockerfile"), re.MULTILINE):
        assert source in sent


@pytest.fixture
def compose_settings(tmp_path: Path) -> Settings:
    """Those of a node, after the service `secret` has run in its volume."""
    services = yaml.safe_load(text(CONTAINER / "compose.yaml"))["services"]
    subprocess.run(services["secret"]["entrypoint"], cwd=tmp_path, check=True)
    (folder,) = [one.split(":")[1] for one in services["node1"]["volumes"] if one.startswith("secret:")]
    (tmp_path / "racks.toml").write_text(text(CONTAINER / "racks.toml").replace(folder, str(tmp_path)))
    return load(tmp_path / "racks.toml", {})


def test_compose_makes_its_private_secrets_once(compose_settings: Settings, tmp_path: Path) -> None:
    services = yaml.safe_load(text(CONTAINER / "compose.yaml"))["services"]
    subprocess.run(services.pop("secret")["entrypoint"], cwd=tmp_path, check=True)

    again = load(tmp_path / "racks.toml", {})
    assert again.peers.secret == compose_settings.peers.secret
    assert again.admin.token == compose_settings.admin.token != again.peers.secret
    assert [path.stat().st_mode & 0o777 for path in tmp_path.glob("cluster.*")] == [0o600, 0o600]
    for node in services.values():
        assert node["depends_on"] == {"secret": {"condition": "service_completed_successfully"}}
        assert node["volumes"][:-1] == services["node1"]["volumes"][:-1]


def test_nodes_can_keep_their_record_apart_from_their_data() -> None:
    folder = "/etc/trio-dynomite"
    assert f"--mode=1775 --group=10001 {folder}\n" in text(CONTAINER / "Dockerfile")
    assert f"\nReadWritePaths={folder}\n" in text(DEPLOY / "systemd" / "trio-dynomite@.service")
    assert text(TOP / "docs" / "containers.md").count(f"-v data:/data -v config:{folder} ") == 2
    for service in yaml.safe_load(text(CONTAINER / "compose.yaml"))["services"].values():
        assert f"config:{folder}" in service["volumes"]


def test_compose_is_durable_and_has_plain_text_only_for_this_machine(compose_settings: Settings) -> None:
    services = yaml.safe_load(text(CONTAINER / "compose.yaml"))["services"].values()
    assert is_durable(compose_settings)
    assert (compose_settings.peer_tls, compose_settings.tls.ports) == ("all", ())
    assert {port.partition(":")[0] for one in services for port in one.get("ports", [])} == {"127.0.0.1"}


def test_compose_publishes_the_ports_of_each_node(compose_settings: Settings) -> None:
    settings = compose_settings
    service_lines = r"^  (\w+):\n    <<: \*node\n(.*\n.*ports: .*)\n"
    services = re.findall(service_lines, text(CONTAINER / "compose.yaml"), re.MULTILINE)
    assert [name for name, _ in services] == [node.name for node in settings.nodes]
    for (name, service), node in zip(services, settings.nodes, strict=True):
        assert node.announced == name, "the others look for a container by the name of its service"
        assert f"racks.toml, --node, {name}]" in service
        published = {int(port) for port in re.findall(r':(\d+)"', service)}
        assert published == ports(settings, node) - {node.peer_port}


def test_compose_builds_its_image_once_and_never_pulls_it() -> None:
    services = yaml.safe_load(text(CONTAINER / "compose.yaml"))["services"]
    assert {(one["image"], one["pull_policy"]) for one in services.values()} == {("trio-dynomite", "never")}
    assert [name for name, one in services.items() if "build" in one] == ["secret"], "all nodes depend on it"


def chart_configuration() -> str:
    """The file of one node, with something in the place of each template."""
    template = text(CHART / "templates" / "config.yaml").partition(".toml: |\n")[2]
    lines = [line.strip() for line in template.splitlines() if not re.match(r"\s*\{\{[- ]", line)]
    whole = re.sub(r"\{\{[^}]*\| quote \}\}", '"x"', "\n".join(lines))
    known = {"{{ index $tokens $index }}": "16383"}
    return re.sub(r"\{\{.*?\}\}", lambda found: known.get(found[0], "x"), whole)


def test_helm_chart_config_loads_and_matches_the_ports_and_probes_of_its_pods(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(chart_configuration(), encoding="utf-8")
    pods = text(CHART / "templates" / "racks.yaml")
    variables = dict.fromkeys(re.findall(r"- name: ([A-Z_]+)\n +valueFrom:\n +secretKeyRef", pods), "s" * 32)
    settings = load(path, variables)
    (node,) = settings.nodes
    assert settings.peers.secret
    assert "optional" not in pods, "a pod without its secrets must not start"

    named = dict(re.findall(r"- name: (\w+)\n +containerPort: (\d+)", pods))
    assert {int(port) for port in named.values()} == ports(settings, node)
    assert (int(named["admin"]), int(named["client"])) == (node.admin_port, node.client_port)
    probed = re.findall(r"path: (/\w+z)\n +port: (\w+)", pods)
    assert len(probed) == 3
    assert {*probed} <= {(path, "admin") for path in PATHS}
    assert f"mountPath: {settings.storage.path}" in pods


@pytest.mark.parametrize("path", [CHART / "templates" / "racks.yaml", TOP / "examples" / "sidecar.yaml"])
@pytest.mark.parametrize("kind", ["startupProbe", "livenessProbe"])
def test_a_failed_probe_does_not_wait_for_the_grace_period_of_the_pod(path: Path, kind: str) -> None:
    (lines,) = re.findall(rf"^ {{10}}{kind}:\n((?: {{12}}.*\n)+)", text(path), re.MULTILINE)
    assert 0 < yaml.safe_load(lines)["terminationGracePeriodSeconds"] <= 30


def test_pods_mount_files_by_their_checksum_so_an_upgrade_changes_none() -> None:
    pods, files = (text(CHART / "templates" / name) for name in ("racks.yaml", "config.yaml"))
    (variable,) = re.findall(r"configMap:\n +name: \{\{ (\S+) \}\}", pods)
    assert f'{variable} := include "configName" .' in pods
    assert re.search(r'define "configName".*\n.*include "nodeFiles" \. \| sha256sum', files)


def test_deployment_files_leave_the_primaries_setting_unset() -> None:
    """Nodes that differ in it refuse each other. Without it, a running cluster keeps what it has."""
    for path in (CONTAINER / "racks.toml", CHART / "values.yaml", CHART / "templates" / "config.yaml"):
        assert not re.search(r"^\s*primaries\b", text(path), re.MULTILINE), path


def test_helm_values_name_only_existing_settings() -> None:
    block = re.search(r"^settings:\n((?:  .*\n)+)", text(CHART / "values.yaml"), re.MULTILINE)
    assert block is not None
    section = ""
    for indent, key in re.findall(r"^( +)(\w+):", block[1], re.MULTILINE):
        if len(indent) == 2:
            section = key
        else:
            assert key in KEYS[section], f"{section}.{key}"


def test_systemd_unit_matches_the_command_line_exit_codes_and_stop_timeout() -> None:
    unit = dict(
        line.split("=", 1)
        for line in text(DEPLOY / "systemd" / "trio-dynomite@.service").splitlines()
        if "=" in line and not line.startswith("#")
    )
    program, *typed = unit["ExecStart"].split()
    options = _parsers.parse(typed)
    assert program.endswith("/trio-dynomite")
    assert (options.file, options.node) == ("/etc/trio-dynomite/cluster.toml", "%i")
    assert (unit["UMask"], unit["StateDirectoryMode"]) == ("0077", "0700")
    assert int(unit["RestartPreventExitStatus"]) == exits.MISUSE
    settings = load(TOP / "cluster.toml", {})
    assert float(unit["TimeoutStopSec"].removesuffix("min")) * 60 > settings.timeouts.stop


def test_the_unit_and_the_sidecar_of_the_proxy_match_its_command_line() -> None:
    unit = text(DEPLOY / "systemd" / "trio-dynomite-proxy.service")
    _, name, *typed = re.findall(r"^ExecStart=(.*)", unit, re.MULTILINE)[0].split()
    assert _parsers.parser_of(name).parse_args(typed).file == "%d/cluster.toml"
    assert re.findall(r"^LoadCredential=([\w.]+):", unit, re.MULTILINE) == ["cluster.toml", "cluster.secret"]
    pod = yaml.safe_load(text(TOP / "examples" / "sidecar.yaml"))["spec"]["template"]["spec"]
    (proxy,), (application,) = pod["initContainers"], pod["containers"]
    options = _parsers.parser_of(proxy["args"][0]).parse_args(proxy["args"][1:])
    assert options.admin_port == proxy["readinessProbe"]["httpGet"]["port"]
    assert proxy["image"].endswith(f":{__version__}")
    assert "peers" not in str(application)


def test_the_sidecar_example_states_what_pod_security_restricted_requires() -> None:
    pod = yaml.safe_load(text(TOP / "examples" / "sidecar.yaml"))["spec"]["template"]["spec"]
    required = {
        "runAsNonRoot": True,
        "seccompProfile": {"type": "RuntimeDefault"},
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
    }
    for container in (*pod["initContainers"], *pod["containers"]):
        stated = pod["securityContext"] | container["securityContext"]
        assert {name: stated.get(name) for name in required} == required


def test_the_sidecar_needs_only_its_variable_to_use_tls(monkeypatch: pytest.MonkeyPatch) -> None:
    pod = yaml.safe_load(text(TOP / "examples" / "sidecar.yaml"))["spec"]["template"]["spec"]
    (sidecar,) = pod["initContainers"]
    for variable in sidecar["env"]:
        monkeypatch.setenv(variable["name"], "s" * 32)
    name, *typed = sidecar["args"]
    settings = launch_proxy._load(_parsers.parser_of(name).parse_args(typed))
    assert (settings.peer_tls, settings.tls.has_files, settings.admin.is_open) == ("all", False, False)
