"""Read token maps over HTTP, from Dynomite's manager, Dynomite, or this project's nodes."""

from http.client import HTTPException
from random import Random
from urllib.error import HTTPError
from urllib.request import HTTPSHandler, ProxyHandler, Request, build_opener

from trio_dynomite.client.options import Options
from trio_dynomite.client.topology import Topology, of_tokens
from trio_dynomite.client.transport import tls_context
from trio_dynomite.errors import DynomiteError

_RNG = Random()


def read(options: Options) -> Topology | str:
    """The topology from the first URL that answers, or the errors of all. This blocks, so call it in a
    thread."""
    token = options.admin_token.encode()
    if b"\n" in token or b"\r" in token:  # http.client would raise an error that shows the token
        return "admin_token must be a single line"
    problems = []
    tls = tls_context(options.tls_ca, options.tls_cert, options.tls_key, verify=options.tls_verify)
    # Without a proxy, as for the connections to the nodes.
    opener = build_opener(ProxyHandler({}), HTTPSHandler(context=tls))
    for url in _RNG.sample(options.token_maps, len(options.token_maps)):
        request = Request(url)
        if token:  # a redirect may point to another host, which must not get it
            request.add_unredirected_header("Authorization", f"Bearer {token.decode('latin-1')}")
        try:
            with opener.open(request, timeout=options.connect_timeout) as answer:
                return of_tokens(
                    answer.read(),
                    partitioner=options.partitioner,
                    hash_tag=options.hash_tag,
                    datacenter=options.datacenter,
                    port=options.node_port,
                    tls=options.tls,
                )
        except (OSError, HTTPException) as error:
            if isinstance(error, HTTPError):  # it holds the connection
                error.close()
            problems.append(f"{url}: {error}")
        except (ValueError, LookupError, TypeError, AttributeError, DynomiteError) as error:
            problems.append(f"{url} returned no valid token map: {type(error).__name__}: {error}")
    return "; ".join(problems)
