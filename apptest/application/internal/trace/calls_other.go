//go:build linux && !amd64 && !arm64

package trace

// architecture matches none, so no call is traced.
const architecture = 0

var ofArchitecture map[uint64]func(call)
