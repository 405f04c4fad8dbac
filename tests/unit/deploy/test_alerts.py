"""The alert rules use metrics that nodes have, and the manual lists every kind of problem."""

import re
from pathlib import Path

import yaml

from tests.unit.admin.observed import make, observer_of
from trio_dynomite.admin import problems
from trio_dynomite.admin.advice import ADVICE

TOP = Path(__file__).parents[3]


def test_alert_rules_name_existing_metrics() -> None:
    (group,) = yaml.safe_load((TOP / "deploy/prometheus/alerts.yml").read_text(encoding="utf-8"))["groups"]
    used = {name for rule in group["rules"] for name in re.findall(r"trio_dynomite_\w+", rule["expr"])}
    served = set(re.findall(r"# TYPE (\w+)", observer_of(make()).metrics().decode()))
    assert used
    assert used <= served


def test_monitoring_page_lists_every_kind_of_problem() -> None:
    of_cluster = re.findall(r'_problem\(\s*"(\w+)"', Path(problems.__file__).read_text(encoding="utf-8"))
    page = (TOP / "docs/monitoring.md").read_text(encoding="utf-8")
    assert of_cluster
    assert [kind for kind in [*of_cluster, *ADVICE] if f"`{kind}`" not in page] == []
