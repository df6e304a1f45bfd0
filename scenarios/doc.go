// Package scenarios lists the ways in which the harness breaks the notification system, and decides the gate.
//
// Each scenario is a [runner.Scenario]: a name, its variants, and a function that returns a [runner.Schedule], like any
// that a user writes. One whose faults wait for each other or for the system, as in crash points, upgrades and
// recovery, returns a [runner.Setup] instead.
// Package runner runs both, and the packages verify and scenariocheck have their checks.
// A scenario, or a family of them, has a file of its name and one line in [All]. Start with
// mail_server_down.go, which is short, or with whole_flood.go, the combined test. The other files are:
//
//	catalogue.go    the list of scenarios
//	fault_*.go      faults that several scenarios use, beyond those of package faults
//	load_*.go       load that several scenarios use, beyond that of package runner
//	gate*.go        the [Criteria], which are decided from the results of scenarios
//	evaluate.go     [EvaluateAgain] for a saved run, with saved_*.go for those of earlier releases
//
// It must not import system/: it knows the system under test only through package targets.
package scenarios
