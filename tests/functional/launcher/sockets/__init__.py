"""The hand-over of each kind of socket, and of the connections that clients keep."""
