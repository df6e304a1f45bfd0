// Package scenarios lists the ways in which the harness breaks the notification system, and decides the gate.
//
// Each scenario is a [runner.Scenario], which says what is broken and what must hold. Package runner runs it,
// and the packages verify and scenariocheck have its checks.
// A scenario, or a family of them, has a file of its name and one line in [All]. Start with
// mail_server_down.go, which is short, or with whole_flood.go, the combined test. The other files are:
//
//	catalogue.go    the list of scenarios
//	fault_*.go      faults that several scenarios use, beyond those of package faults
//	load_*.go       load that several scenarios use, beyond that of package runner
//	systems.go      settings that several scenarios use
//	gate*.go        the [Criteria], which are decided from the results of scenarios
//	evaluate.go     [EvaluateAgain] for a saved run, with saved_*.go for those of earlier releases
//
// It must not import system/: it knows the system under test only through package targets.
package scenarios
