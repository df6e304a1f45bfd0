//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"mailproof/harness/evidence"
	"mailproof/scenarios"
)

// acceptOldNames lets the commands take the flags and values of the first release. Help shows
// none of them, and the commands see only today's names.
func acceptOldNames(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		flags := cmd.Flags()
		switch cmd.Name() {
		case "chaos":
			translate(flags, "scenario", func(name string) string { return scenarioToday(cmd.ErrOrStderr(), name) })
			translate(flags, "disable-fault", faultToday)
			// Deprecated: use --disable-fault.
			flags.AddFlag(&pflag.Flag{Name: "unplug", Value: flags.Lookup("disable-fault").Value, Hidden: true})
			// Deprecated: there is no stand-in for Kafka.
			flags.Func("kafka", "", func(kind string) error { return kafkaKind(cmd.ErrOrStderr(), kind) })
			flags.Lookup("kafka").Hidden = true
		case "crash-table":
			translate(flags, "policy", evidence.NameToday)
			translate(flags, "point", scenarios.CrashPointToday)
		case "up":
			translate(flags, "policy", evidence.NameToday)
		}
	}
}

// translated is the value of a flag that also takes old words.
type translated struct {
	pflag.Value
	today func(string) string
}

func (t translated) Set(value string) error { return t.Value.Set(t.today(value)) }

func translate(flags *pflag.FlagSet, name string, today func(string) string) {
	f := flags.Lookup(name)
	f.Value = translated{f.Value, today}
	if f.DefValue == "[]" {
		f.DefValue = "" // help leaves out an empty list only if it knows the type
	}
}

// coveredExperiments were experiments on a copy of a table. They are tests of system/delivery and
// system/outbox now, and these scenarios show the same on the running system.
//
// Deprecated: name the scenario.
var coveredExperiments = map[string][]string{
	"lost-commit-reply": {"lab-atom"},
	"expired-lease":     {"lab-claim", "lab-fence"},
	"duplicate-events":  {"lab-dedup", "lab-ab-commit", "lab-ab-rollback"},
	"cancel-races":      {"lab-c1", "lab-c2", "lab-c3", "lab-delay", "lab-four", "lab-poison"},
}

func scenarioToday(notes io.Writer, name string) string {
	for scenario, experiments := range coveredExperiments {
		if slices.Contains(experiments, name) {
			_, _ = fmt.Fprintf(notes, "%s is a Go test now (docs/contributing/requirements.md names it); the closest scenario runs instead: %s\n", name, scenario)
			return scenario
		}
	}
	if scenario, variant, ok := strings.Cut(name, "/"); ok {
		return scenario + "/" + evidence.NameToday(variant)
	}
	return name
}

func faultToday(name string) string {
	return cmp.Or(map[string]string{"unreadable-records": "malformed-events"}[name], scenarios.CrashPointToday(name))
}

func kafkaKind(notes io.Writer, kind string) error {
	if !slices.Contains([]string{"auto", "apache", "kfake"}, kind) {
		return errors.New("it is none of auto, apache, kfake")
	}
	_, _ = fmt.Fprintln(notes, "--kafka has no effect: every run uses Apache Kafka. Without Java, use --provider containers or --target monolith")
	return nil
}

// repeatsFlag adds --repeats to bench.
//
// Deprecated: choose between a whole run and --quick.
func repeatsFlag(flags *pflag.FlagSet, repeats *int) {
	flags.IntVar(repeats, "repeats", 0, "repeats of each measurement")
	flags.Lookup("repeats").Hidden = true
}

// noteFlag adds --note to crash-table.
//
// Deprecated: append the notes to the file.
func noteFlag(flags *pflag.FlagSet, notes *[]string) {
	flags.StringArrayVar(notes, "note", nil, "a line for the table")
	flags.Lookup("note").Hidden = true
}

func withNotes(table string, notes []string) string {
	if len(notes) == 0 {
		return table
	}
	return table + "\n## Notes\n\n- " + strings.Join(notes, "\n- ") + "\n"
}
