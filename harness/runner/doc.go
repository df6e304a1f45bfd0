// Package runner runs the whole notification system while faults are injected, and evaluates the saved evidence.
//
// A [Scenario] is a name, its variants, and a function that returns a [Schedule]: the load, the faults and the checks
// of a variant, as data. The schedule is translated into a [Setup], which is what runs. A scenario that needs more
// than a schedule can say returns its setup itself. [Runner] takes each variant through the phases
//
//	start → baseline → faults → heal → quiesce → evaluate
//
// A variant that reads Postfix's log also has the phase reconcile, after heal. [Evaluator] finds the
// verdict from the saved files alone.
//
// The package knows no scenario. Package scenarios lists them.
//
//	scenario.go    scenarios and their variants
//	setup.go       what one variant does
//	launcher.go    starts the system, and gives the faults an [Env]
//	job.go         what a variant needs of the machine; package queue decides when it starts
//	phases.go      the phases
//	evaluate.go    the verdict
//	schedule*.go   the file format, and the system, faults and checks that a schedule gets
//	load_*.go      customers, campaigns and requests
//
// The package guarantees: one seed rebuilds workload and faults; every fault is removed,
// also after a panic; evidence is on disk before it is evaluated; a run that did
// not test anything (no traffic, a fault without a witness) never passes.
//
// The seed does not replay the schedule of goroutines and processes, only what the harness does and when.
//
// It must not import system/: it knows the system under test only through package targets.
package runner
