// Package ports chooses free TCP ports on loopback.
package ports

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
)

// Chooser chooses free TCP ports on loopback, each once.
//
// They lie below the kernel's range of source ports, so a killed server finds its port free
// when it restarts. Inside that range, a client of the dead server could get that port, and
// even connect to itself.
type Chooser struct {
	chosen []int
}

const (
	lowestPort   = 10000
	portAttempts = 200
)

// Next is a port that nobody listens on.
func (p *Chooser) Next() (int, error) {
	low := lowestSourcePort()
	for range portAttempts {
		port := lowestPort + rand.IntN(low-lowestPort)
		if isFree(port) && !slices.Contains(p.chosen, port) {
			p.chosen = append(p.chosen, port)
			return port, nil
		}
	}
	return 0, fmt.Errorf("no free port on loopback between %d and %d after %d attempts", lowestPort, low, portAttempts)
}

// Taken reports whether somebody else holds one of the chosen ports; to be
// asked after the server that was to use them is gone.
func (p *Chooser) Taken() bool {
	return slices.ContainsFunc(p.chosen, func(port int) bool { return !isFree(port) })
}

func isFree(port int) bool {
	l, err := net.Listen("tcp4", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		return false
	}
	return l.Close() == nil
}

// lowestSourcePort reads ip(7) ip_local_port_range.
func lowestSourcePort() int {
	const fallback = 32768 // Linux' default
	b, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil {
		return fallback
	}
	var low, high int
	if _, err := fmt.Sscan(string(b), &low, &high); err != nil || low < lowestPort+1000 {
		return fallback
	}
	return low
}
