package expected

// failures lists the known faults. It is empty, and must stay so: fix a new fault instead of adding it.
var failures []Failure
