"""The commands that a proxy refuses: they concern one node's data, or would lead clients past the proxy."""

from collections.abc import Mapping

from trio_dynomite.server.answers.answer import Answer, refused

_OF_NODES = (
    *("save", "bgsave", "sync", "psync", "config|rewrite", "debug"),
    *("cluster|forget", "cluster|meet", "cluster|repair"),
)

ANSWERS: Mapping[str, Answer] = {
    **{
        name: refused(f"{name.upper().replace('|', ' ')} is not supported by a proxy: send it to a node")
        for name in _OF_NODES
    },
    "sentinel": refused("SENTINEL is not supported by a proxy: connect to it as to a single Redis"),
}
