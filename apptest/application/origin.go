//go:build linux

package application

import (
	"maps"
	"slices"

	"mailproof/apptest/snapshot"
	"mailproof/harness/infra/ports"
)

// origin is where the data of a system comes from: from prepare, or from a snapshot of its result. A copy has the
// ports of its original, which prepare may have stored.
type origin struct {
	file    File
	machine *Machine

	addresses snapshot.Addresses
	port      string // $PORT
	saves     bool   // what prepare makes
	restored  bool   // from that
}

// choose decides whether the system is new, is to be saved, or is the copy of a saved one.
func (o *origin) choose(name string, shared []string) {
	store := &o.machine.Snapshots
	f := o.file
	o.addresses = snapshot.Addresses{Database: name, Ports: map[string]int{}}
	asked := !store.Since.IsZero()
	if f.Prepare == "" || f.PrepareEachRun {
		return
	}
	if f.Compose != "" || !Isolated() {
		if asked && f.insistsOnSnapshot() {
			store.TurnOff("there is no snapshot with compose or --network host")
		}
		return
	}
	if asked && o.machine.inputs == nil {
		store.Insisted = f.insistsOnSnapshot()
		o.machine.reuseSnapshot(f, shared)
	}
	if store.Prepared != nil && !f.leavesFree(store.Prepared.Ports) {
		store.Sayf("prepare runs again: its snapshot has a port that the application needs")
		store.Prepared, store.Reused = nil, false
	}
	if store.Prepared != nil && !store.Insisted {
		if path := store.Outside.Changed(); path != "" {
			store.TurnOff("it may reset " + path + ", which has changed since it ran and is in no snapshot" + insistHint)
		}
	}
	switch {
	case store.Prepared != nil:
		o.restored = true
		o.addresses = snapshot.Addresses{Database: store.Prepared.Database, Ports: maps.Clone(store.Prepared.Ports)}
	case !store.Since.IsZero():
		o.saves, o.addresses.Database = true, savedDatabase
	}
}

// leavesFree reports whether a system with these ports has none that the file needs for something else.
func (f File) leavesFree(ports map[string]int) bool {
	for purpose, port := range ports {
		if f.needsPort(purpose, port) {
			return false
		}
	}
	return true
}

// freePort chooses the port for a purpose, unless the system is the copy of one that has.
func (o *origin) freePort(purpose string) (int, error) {
	chosen := o.addresses.Ports
	for chosen[purpose] == 0 {
		port, err := new(ports.Chooser).Next()
		if err != nil {
			return 0, err
		}
		if !slices.Contains(slices.AppendSeq(slices.Clone(o.file.SMTPPorts), maps.Values(chosen)), port) {
			chosen[purpose] = port
		}
	}
	return chosen[purpose], nil
}

// usualServicePorts are those that settings files expect.
var usualServicePorts = map[string]int{MySQL: 3306, Redis: 6379}

// needsPort reports whether the application or its mail server may need a port that is to have another purpose.
func (f File) needsPort(purpose string, port int) bool {
	return slices.Contains(f.SMTPPorts, port) || f.Plain.PortInUse != "" && port == usualServicePorts[purpose]
}

// servicePort is the usual port of a service where the test has a network of its own, else a free one.
func (o *origin) servicePort(name string) (int, error) {
	if usual := usualServicePorts[name]; Isolated() && !o.restored && !o.file.needsPort(name, usual) {
		o.addresses.Ports[name] = usual
	}
	return o.freePort(name)
}
