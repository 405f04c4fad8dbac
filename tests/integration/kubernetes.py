"""Kubernetes' API server and controllers on this machine. Without a kubelet, pods are made but never run."""

import json
import os
import secrets
import ssl
import subprocess
from base64 import b64decode
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import httpx
import trustme
from attrs import frozen

from tests.needs import need
from trio_dynomite.testing.local import HOST, PATIENCE_S, held_ports, wait_until

Object = dict[str, Any]
_GROUPS = {
    "customresourcedefinitions": "apis/apiextensions.k8s.io/v1",
    "deployments": "apis/apps/v1",
    "jobs": "apis/batch/v1",
    "statefulsets": "apis/apps/v1",
}
_CONTROLLERS = "deployment,garbagecollector,job,replicaset,serviceaccount,statefulset"
_START_S = 3 * PATIENCE_S


@frozen
class Kubernetes:
    """A running API server."""

    api: httpx.Client
    folder: Path

    def ask(self, method: str, kind: str, body: Object | None = None, namespace: str = "") -> Object:
        """Send a request that must succeed. `kind` is a plural, and may be followed by `/NAME`."""
        group = _GROUPS.get(kind.partition("/")[0], "api/v1")
        path = f"/{group}/namespaces/{namespace}/{kind}" if namespace else f"/{group}/{kind}"
        headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else {}
        answer = self.api.request(method, path, json=body, headers=headers)
        assert answer.is_success, answer.text
        return dict(answer.json())

    def restricted_namespace(self) -> Namespace:
        """Make a namespace that refuses pods below the standard `restricted`, and warns of their owners."""
        labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
        made = self.ask("POST", "namespaces", {"metadata": {"generateName": "test-", "labels": labels}})
        namespace = Namespace(self, made["metadata"]["name"])
        wait_until(lambda: namespace.all("serviceaccounts"), "the controllers run", timeout_s=_START_S)
        return namespace


@frozen
class Namespace:
    """What a user does in one namespace, and what a kubelet would do there."""

    kubernetes: Kubernetes
    name: str

    def ask(self, method: str, kind: str, body: Object | None = None) -> Object:
        """As in `Kubernetes`."""
        return self.kubernetes.ask(method, kind, body, self.name)

    def all(self, kind: str) -> dict[str, Object]:
        """The objects of a kind, by name."""
        return {one["metadata"]["name"]: one for one in self.ask("GET", kind)["items"]}

    def helm(self, *words: str | Path, **values: Any) -> None:
        """Run a command that must succeed without a warning."""
        folder = self.kubernetes.folder
        homes = {f"HELM_{kind}_HOME": str(folder / "helm") for kind in ("CACHE", "CONFIG", "DATA")}
        variables = {"HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig"), **homes}
        command = [need("helm"), "--namespace", self.name, *words, *(["--values", "-"] if values else [])]
        done = subprocess.run(
            command, input=json.dumps(values), env=variables, capture_output=True, text=True
        )
        assert (done.returncode, done.stderr) == (0, "")

    def inputs_of(self, pod: Object) -> tuple[str, dict[str, str]]:
        """The file and the variables that a node would get if its container started now."""
        name, (container,) = pod["metadata"]["name"], pod["spec"]["containers"]
        (volume,) = [one["configMap"] for one in pod["spec"]["volumes"] if one["name"] == "config"]
        file = self.ask("GET", f"configmaps/{volume['name']}")["data"][f"{name}.toml"]
        variables = {}
        for one in container["env"]:
            if key := one.get("valueFrom", {}).get("secretKeyRef"):
                data = self.ask("GET", f"secrets/{key['name']}")["data"]
                variables[one["name"]] = b64decode(data[key["key"]]).decode()
            else:
                variables[one["name"]] = one.get("value", name)
        return file, variables


@contextmanager
def kubernetes(folder: Path) -> Iterator[Kubernetes]:
    """Run etcd, the API server and the controllers, with their files and logs in `folder`."""
    etcd, server = need("etcd"), Path(need("kube-apiserver"))
    with ExitStack() as stack:

        def start(program: str | Path, options: dict[str, object]) -> subprocess.Popen[bytes]:
            command = [program, *[f"--{name}={value}" for name, value in options.items()]]
            with (folder / f"{Path(program).name}.log").open("wb") as log:
                process = subprocess.Popen(command, cwd=folder, env={}, stdout=log, stderr=log)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        *etcd_ports, port = stack.enter_context(held_ports(3))
        clients, peers = (f"http://{HOST}:{one}" for one in etcd_ports)
        api = stack.enter_context(_client(folder, f"https://{HOST}:{port}"))
        start(etcd, _etcd_options(clients, peers))
        process = start(server, _server_options(clients, port))
        wait_until(lambda: process.poll() is not None or _is_ready(api), "it serves", timeout_s=_START_S)
        assert process.poll() is None, (folder / f"{server.name}.log").read_text()[-4000:]
        options = {"kubeconfig": "kubeconfig", "controllers": _CONTROLLERS, "leader-elect": "false"}
        start(server.with_name("kube-controller-manager"), {**options, "secure-port": 0})
        yield Kubernetes(api, folder)


def _client(folder: Path, url: str) -> httpx.Client:
    """Write the credentials of the server and of its administrator, and connect with them."""
    ca, token = trustme.CA(), secrets.token_hex()
    ca.cert_pem.write_to_path(folder / "ca.pem")
    ca.issue_cert(HOST).private_key_and_cert_chain_pem.write_to_path(folder / "server.pem")
    ca.private_key_pem.write_to_path(folder / "accounts.key")
    (folder / "tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
    config = {
        "clusters": [{"name": "test", "cluster": {"server": url, "certificate-authority": "ca.pem"}}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    (folder / "kubeconfig").write_text(json.dumps(config))
    os.chmod(folder / "kubeconfig", 0o600)
    trust, headers = (
        ssl.create_default_context(cafile=folder / "ca.pem"),
        {"Authorization": f"Bearer {token}"},
    )
    return httpx.Client(base_url=url, headers=headers, verify=trust, timeout=PATIENCE_S, trust_env=False)


def _etcd_options(clients: str, peers: str) -> dict[str, object]:
    return {
        "data-dir": "etcd",
        "listen-client-urls": clients,
        "advertise-client-urls": clients,
        "listen-peer-urls": peers,
        "initial-advertise-peer-urls": peers,
        "initial-cluster": f"default={peers}",
    }


def _server_options(etcd: str, port: int) -> dict[str, object]:
    return {
        "etcd-servers": etcd,
        "bind-address": HOST,
        "advertise-address": HOST,
        "endpoint-reconciler-type": "none",  # the others refuse an address of loopback
        "secure-port": port,
        "tls-cert-file": "server.pem",
        "tls-private-key-file": "server.pem",
        "token-auth-file": "tokens.csv",
        "authorization-mode": "RBAC",
        "service-account-issuer": f"https://{HOST}:{port}",
        "service-account-key-file": "accounts.key",
        "service-account-signing-key-file": "accounts.key",
        "service-cluster-ip-range": "10.96.0.0/16",
    }


def _is_ready(api: httpx.Client) -> bool:
    try:
        return api.get("/readyz").is_success
    except httpx.TransportError:
        return False
