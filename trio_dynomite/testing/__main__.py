"""`python -m trio_dynomite.testing SEED [COUNT [KIND [FORM]]]`: run storms of random faults in a simulator.

FORM is `long`, `short`, or `full` for a long storm with 16384 slots instead of 64. The first storm that
breaks a guarantee is printed with its log. The last line says how long the replicas took to converge after
the last fault, in simulated seconds.

The kind `story` also has operators' actions and lost data. A story that fails is printed whole, as Python,
and again after it was shortened, which takes minutes. With `--keep-going`, the next seed follows instead. The
last lines show the errors and stalls of clients after each kind of step.
"""

import sys
from argparse import ArgumentParser, RawDescriptionHelpFormatter
from contextlib import nullcontext

from trio_dynomite.testing.stories.checker import play
from trio_dynomite.testing.stories.generator import draw
from trio_dynomite.testing.stories.impacts import Impact, table
from trio_dynomite.testing.stories.shrinking import shrink
from trio_dynomite.testing.stories.story import Story
from trio_dynomite.testing.storms.forms import LONG, SHORT, Form
from trio_dynomite.testing.storms.kinds import STORMS
from trio_dynomite.testing.storms.small_ring import small_ring
from trio_dynomite.testing.storms.storm import Storm

_STORY = "story"


def main(arguments: list[str]) -> int:
    """Run some storms of a kind. Returns 1 if a guarantee was broken."""
    kinds = [f"  {name:<12} {(kind.__doc__ or name).splitlines()[0]}" for name, kind in STORMS.items()]
    kinds.append(f"  {_STORY:<12} Faults, lost data and operators' actions, with any storage.")
    parser = ArgumentParser(
        "python -m trio_dynomite.testing",
        description=__doc__,
        epilog="\n".join(["kinds:", *kinds]),
        formatter_class=RawDescriptionHelpFormatter,
    )
    parser.add_argument("seed", type=int, help="of the first storm")
    parser.add_argument("count", type=int, nargs="?", default=1)
    parser.add_argument(
        "kind", choices=[*STORMS, _STORY], nargs="?", default="storm", metavar="kind", help="see below"
    )
    parser.add_argument("form", choices=["long", "short", "full"], nargs="?", default="long")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at a story that fails")
    asked = parser.parse_args(arguments)
    if asked.count < 1:
        parser.error("count must be at least 1")
    seeds = range(asked.seed, asked.seed + asked.count)
    with nullcontext() if asked.form == "full" else small_ring():
        if asked.kind == _STORY:
            return tell(seeds, keeps_going=asked.keep_going)
        return run(seeds, STORMS[asked.kind], SHORT if asked.form == "short" else LONG)


def tell(seeds: range, *, keeps_going: bool = False) -> int:
    """Draw and play one story for each seed. Returns 1 if a guarantee was broken."""
    impacts, failed = list[Impact](), list[int]()
    for seed in seeds:
        story, outcome = draw(seed)
        if outcome.failure is None:
            impacts += outcome.stage.impacts
            sys.stdout.write(f"{_STORY} {seed}: {len(story.steps)} steps, all guarantees kept\n")
        else:
            failed.append(seed)
            sys.stdout.write(f"{_STORY} {seed}: {outcome.failure!r}\n{story}\n")
        if failed and not keeps_going:
            outcome = play(story := _shortened(story, outcome.kind))
            lines = [*outcome.stage.cluster.log, f"{_STORY} {seed}: {outcome.failure!r}", str(story), ""]
            sys.stdout.write("\n".join(lines))
            return 1
        sys.stdout.flush()
    sys.stdout.write("\n".join([*table(impacts), *[f"failed: {failed}"] * bool(failed), ""]))
    return int(bool(failed))


def _shortened(story: Story, kind: str) -> Story:
    found = [story]

    def note(shorter: Story) -> None:
        found.append(shorter)
        sys.stdout.write(f"  {len(shorter.steps)} steps\n")
        sys.stdout.flush()

    sys.stdout.write("Shortening this story, which can take some minutes. Ctrl-C ends that.\n")
    sys.stdout.flush()
    try:
        return shrink(story, kind, tell=note)
    except KeyboardInterrupt:
        return found[-1]


def run(seeds: range, kind: type[Storm], form: Form) -> int:
    """Run one storm for each seed. Returns 1 if a guarantee was broken."""
    converged_s: list[float] = []
    for seed in seeds:
        storm = kind(seed, form)
        broken = storm.run()
        if broken:
            story = sorted([*storm.happened, *storm.simulation.notes])
            sys.stdout.write("\n".join([*story, f"{kind.kind} {seed}:", *broken, ""]))
            return 1
        converged_s.append(storm.converged_s)
        result = (
            f"{storm.workload.requests} requests, all guarantees kept, converged in {storm.converged_s:.2f} s"
        )
        sys.stdout.write(f"{kind.kind} {seed}: {result}\n")
        sys.stdout.flush()
    sys.stdout.write(f"{len(converged_s)} storms, converged in: {distribution(converged_s)}\n")
    return 0


def distribution(values: list[float]) -> str:
    """The median, some high percentiles and the maximum."""
    ranked = sorted(values)
    shares = {"p50": 0.5, "p90": 0.9, "p99": 0.99, "max": 1.0}
    places = {name: min(int(share * len(ranked)), len(ranked) - 1) for name, share in shares.items()}
    return ", ".join([f"{name} {ranked[place]:.2f} s" for name, place in places.items()])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
