package outbox

// Deprecated: writers notify [channel]. One of the first release, which may still run during an
// upgrade, notifies this.
const oldChannel = "outbox_doorbell"
