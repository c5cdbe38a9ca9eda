"""One client or cache for each kind of object that the operator reads or writes."""
