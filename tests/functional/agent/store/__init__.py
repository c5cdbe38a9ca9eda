"""The pod's store: what a new pod finds there, and a store that is damaged or full."""
