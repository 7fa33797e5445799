#!/bin/sh
# Starts a node of rqctl demo with one more flag.
exec "$DEMO_RQD_PATH" "$DEMO_RQD_FLAG" "$@"
