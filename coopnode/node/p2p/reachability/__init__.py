"""Whether and where other members can connect to this node: port mapping, dial-back and the advertised URLs."""
