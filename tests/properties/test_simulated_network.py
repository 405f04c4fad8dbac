"""The simulated network behaves as TCP does."""

from random import Random
from types import SimpleNamespace

from trio_dynomite.testing.network import Network, Timeline


def test_connection_keeps_its_order_across_cuts() -> None:
    for seed in range(50):
        rng, arrived = Random(seed), []
        timeline = Timeline(rng)
        network = Network(timeline)
        near, far = network.pair("a", "b", lambda act: act(), lambda act: act())
        far.handler = SimpleNamespace(received=arrived.append)
        pieces = [b"%d " % number for number in range(30)]
        for piece in pieces:
            near.write(piece)
            network.flush()
            rng.choice([network.heal, lambda: network.cut("a", "b")])()  # noqa: B023 - called immediately
            timeline.run_until(timeline.now_s + rng.uniform(0, 0.003))
        network.heal()
        timeline.run_until(timeline.now_s + 1)

        assert arrived == pieces, f"seed {seed}"
        assert near.unsent == 0
