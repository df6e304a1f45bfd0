//go:build linux

package application

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// socketsAt names the TCP sockets that are bound to an address, as the open files of a process do.
// There can be several: the kernel gives the same port to connections with different servers.
func socketsAt(address string) []string {
	local, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil
	}
	// A client may reach 127.0.0.1 through a socket of both protocols.
	mapped := local.Addr().As16()
	return append(
		socketsIn("/proc/net/tcp", local.Addr().Unmap().AsSlice(), local.Port()),
		socketsIn("/proc/net/tcp6", mapped[:], local.Port())...,
	)
}

// socketsIn parses only the lines of the kernel's table that contain the address. Each SMTP greeting waits for
// it, and a busy machine has tens of thousands of sockets.
func socketsIn(table string, ip []byte, port uint16) (sockets []string) {
	const localColumn, inodeColumn = 1, 9
	file, err := os.Open(table)
	if err != nil { // the kernel lacks this protocol
		return nil
	}
	defer func() { _ = file.Close() }()
	var local []byte
	for word := range slices.Chunk(ip, 4) {
		local = fmt.Appendf(local, "%08X", binary.NativeEndian.Uint32(word))
	}
	local = fmt.Appendf(local, ":%04X", port)
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if !bytes.Contains(lines.Bytes(), local) {
			continue
		}
		columns := strings.Fields(lines.Text())
		if len(columns) > inodeColumn && columns[localColumn] == string(local) && columns[inodeColumn] != "0" {
			sockets = append(sockets, "socket:["+columns[inodeColumn]+"]")
		}
	}
	return sockets
}
