package trial

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"mailproof/apptest/application"
	"mailproof/apptest/facts"
	"mailproof/apptest/faults"
	"mailproof/apptest/record"
	"mailproof/harness/evidence"
)

// Fault is one way to break the system while it sends: one of [faults.All], or a schedule. A run without a fault has
// one too, which names its folder and says what the run is for.
type Fault struct {
	Name, Text string
	Kind       faults.Kind // zero for a run without a fault
	// Dir replaces Name as the folder of a run for one of several services, moments or single orders, or of a control.
	Dir string
	// Fresh counts the earlier copies of the application that have stopped sending under this fault. Settled is what they have shown.
	Fresh   int
	Settled faults.Settled

	// Probes are those of a fault-free run that measures how long emails work.
	Probes []facts.Probe
	// CountsCustomers is true for a fault-free run that only shows whether the last customer gets an email.
	CountsCustomers bool
	// Alone is $N of the only customer of a fault-free run, or 0.
	Alone int
	// OnlyCompared is true if that customer's emails need not come: their kind may be one that only other orders cause.
	OnlyCompared bool

	schedule *record.Schedule // nil for a fault of the table
}

// FaultOf returns the fault of a row of the table.
func FaultOf(k faults.Kind) Fault { return Fault{Name: k.Name, Text: k.Text, Kind: k} }

// RejectedOnce is the fault that shows whether an application retries.
func RejectedOnce() Fault { return FaultOf(faults.Of("rejected-once")) }

// FaultOfSchedule is the whole schedule as one.
func FaultOfSchedule(s record.Schedule, name string) Fault {
	f := Fault{Name: name, Text: "the faults are " + s.String(), schedule: &s}
	f.Kind = faults.Chained(s.Chains, f.watched())
	f.Kind.Copies = s.Copies
	return f
}

// Traits is its row in the table: zero for a schedule, and for a run without a fault.
func (f *Fault) Traits() faults.Kind { return faults.Of(f.Name) }

// Folder is that of its run, below the folder of the test.
func (f *Fault) Folder() string {
	folder := cmp.Or(f.Dir, f.Name)
	if f.Fresh == 0 {
		return folder
	}
	return filepath.Join(folder, fmt.Sprintf("fresh-%d", f.Fresh))
}

// Kills reports that the fault ends or pauses the process that sends.
func (f *Fault) Kills() bool {
	return !f.watched() && slices.Contains([]evidence.Effect{evidence.Killed, evidence.Stopped, evidence.Paused}, f.Kind.Effect)
}

// Lacks returns the field that a fault needs, if the file does not have it.
func (f *Fault) Lacks(file application.File) string {
	declared := map[faults.Field]bool{
		faults.FieldCancel:     file.Cancel != "",
		faults.FieldFlood:      file.Flood != "",
		faults.FieldIdempotent: yes(file.Idempotent),
		faults.FieldReturning:  yes(file.Returning),
	}
	if field := f.Traits().Field; !declared[field] {
		return string(field)
	}
	return ""
}

// watched reports whether the services must stand behind proxies.
func (f *Fault) watched() bool {
	if f.schedule == nil {
		return facts.Watched(f.Name)
	}
	return slices.ContainsFunc(f.schedule.Links(), func(l faults.Link) bool { return facts.Watched(l.Name) })
}

func (f *Fault) floods() bool { return f.Kind.Field == faults.FieldFlood }

func (f *Fault) breaksServices() bool { return f.Traits().Family == faults.FamilyServices }

func (f *Fault) wantsBacklog() bool { return f.schedule == nil && f.Traits().Backlog }

func (f *Fault) wantsLastEmail() bool { return f.schedule == nil && f.Traits().LastEmail }
