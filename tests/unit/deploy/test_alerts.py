"""The alert rules use metrics that nodes have."""

import re
from pathlib import Path

import yaml

from tests.unit.admin.observed import make, observer_of

TOP = Path(__file__).parents[3]


def test_alert_rules_name_existing_metrics() -> None:
    (group,) = yaml.safe_load((TOP / "deploy/prometheus/alerts.yml").read_text(encoding="utf-8"))["groups"]
    used = {name for rule in group["rules"] for name in re.findall(r"trio_dynomite_\w+", rule["expr"])}
    served = set(re.findall(r"# TYPE (\w+)", observer_of(make()).metrics().decode()))
    assert used
    assert used <= served
