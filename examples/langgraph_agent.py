"""A LangGraph agent keeps its state when a node is killed.

    VENV=.venv-langgraph sh scripts/venv.sh langgraph
    .venv-langgraph/bin/python examples/langgraph_agent.py

The cluster is like that of `init --for database`, and the agent reaches it through a proxy. The saver of
langgraph-checkpoint-redis runs with its defaults: it stores JSON documents, and finds them by searching.
A plain function stands in for the model.
"""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from langchain_core.messages import AIMessage
from langgraph.checkpoint.redis import RedisSaver
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.graph.state import CompiledStateGraph

from trio_dynomite.testing.local import HOST, LocalCluster, held_ports

THREAD = {"configurable": {"thread_id": "shopping"}}


def model(state: MessagesState) -> MessagesState:
    """Answer with everything that the user has asked for in this thread."""
    wishes = [message.text.removeprefix("Add ") for message in state["messages"] if message.type == "human"]
    return {"messages": [AIMessage(f"Your list: {', '.join(wishes)}")]}


@contextmanager
def new_agent(url: str) -> Iterator[CompiledStateGraph]:
    """An agent that knows only what the cluster has stored."""
    with RedisSaver.from_conn_string(url) as saver:
        saver.setup()  # creates the indexes, unless they exist
        yield StateGraph(MessagesState).add_node(model).add_edge(START, "model").compile(saver)


def say(agent: CompiledStateGraph, words: str) -> None:
    """Send a message, and print it with the answer."""
    state = agent.invoke({"messages": [words]}, THREAD)
    print(f"  {words:<12} {state['messages'][-1].text}")


@contextmanager
def proxy(cluster: LocalCluster) -> Iterator[str]:
    """Run `trio-dynomite proxy`, which hides the failure of a node. Yields its URL."""
    with held_ports(1) as (port,):
        command = [sys.executable, "-m", "trio_dynomite", "proxy", "--port", str(port), "--log-level", "info"]
        with subprocess.Popen(command, cwd=cluster.directory, stderr=subprocess.PIPE, text=True) as process:
            try:
                if not any(" ready " in line for line in process.stderr):
                    sys.exit("The proxy did not start.")
                yield f"redis://{HOST}:{port}"
            finally:
                process.kill()


def main() -> None:
    """Talk to the agent, kill the primary, and continue: first with the same agent, then with a new one."""
    with LocalCluster({"dc1": [1, 1, 1]}) as cluster, proxy(cluster) as url:
        cluster.wait_stable()
        with new_agent(url) as agent:
            print("Three nodes run:")
            say(agent, "Add bread")
            say(agent, "Add milk")

            cluster["node1"].kill()
            print("\nnode1, the primary of all keys, was killed (kill -9). The agent continues:")
            say(agent, "Add tea")

        with new_agent(url) as agent:
            print("\nA new agent takes over the thread:")
            say(agent, "Add honey")
            history = list(agent.get_state_history(THREAD))
            print(f"\nA search finds all {len(history)} checkpoints, three for each message.")


if __name__ == "__main__":
    main()
