"""The settings behind Redis's parameters take only what CONFIG SET takes, so a node can start with them."""

from pathlib import Path

import pytest

from trio_dynomite.config import load
from trio_dynomite.errors import ConfigError

REFERENCE = Path(__file__).parents[3] / "cluster.toml"


@pytest.mark.parametrize(
    "setting",
    [
        "notifications.keyspace_events=Eq",
        "latency.slowlog_threshold=never",
        "latency.slowlog_entries=-1",
        "latency.percentiles=50,101",
        "limits.client_messages=pubsub 32mb",
        "limits.max_memory_samples=65",
        f"limits.lfu_log_factor={2**31}",
        f"limits.tracked_keys={2**63}",
    ],
)
def test_config_file_refuses_values_that_config_set_refuses(setting: str) -> None:
    with pytest.raises(ConfigError, match=setting.partition("=")[0]):
        load(REFERENCE, {}, [setting])


@pytest.mark.parametrize(("value", "seconds"), [("off", -1), ("-1", -1), ("0", 0), ("0.5ms", 0.0005)])
def test_slowlog_threshold_accepts_off_zero_and_durations(value: str, seconds: float) -> None:
    assert load(REFERENCE, {}, [f"latency.slowlog_threshold={value}"]).latency.slowlog_threshold == seconds
