"""Which slots make one page of a sync."""

import pytest

from trio_dynomite.cluster.recovery.page_slots import PageSlots
from trio_dynomite.storage.contract import SLOTS_OPEN
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


def test_empty_slots_of_a_storage_server_do_not_fill_a_page() -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.give_servers()
    simulation.start()
    store, pages = simulation.nodes["d1r1n1"].coordinator.store, []
    slots = list(range(3 * SLOTS_OPEN))

    PageSlots(store, lambda: slots, 1, is_far=False).open(pages.append)

    assert pages == [slots]
