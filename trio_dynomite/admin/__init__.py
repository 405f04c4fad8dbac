"""The admin port: the state of a node and its cluster over HTTP, and changes to them."""
