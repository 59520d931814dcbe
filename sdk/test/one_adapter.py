"""A plugin that runs the shared cases for one further client: ADAPTER=COMMAND pytest -p one_adapter."""

import os
import shlex

import adapters

adapters.COMMANDS["own"] = shlex.split(os.environ["ADAPTER"])
adapters.LIBRARIES[:] = adapters.FRONTS[:] = ["own"]
