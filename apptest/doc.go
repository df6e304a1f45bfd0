// Package apptest finds out what the customers of an application receive when something breaks
// while it sends: which emails are lost, which arrive twice without need, and which nobody should get.
//
// It runs the application twice without a fault, to learn which emails it sends, and then once
// with each fault, always on a fresh system. Each run leaves a [record.Record], and the verdict is a
// function of the records alone.
//
// Guarantees:
//
//   - A fault without evidence that it took effect never passes.
//   - After each fault a new order must succeed, and its email must arrive. If no customer is left for that,
//     the result says so.
//   - After a long fault of a service, a retry must work too, if it does in rejected-once.
//   - A missing email is awaited for all of within, counted from the end of the fault.
//   - A duplicate is called unavoidable only if the reply to a copy, its sender or the record of that send was lost,
//     or the sender was paused or kept waiting, and if the mail server removes no duplicates.
//   - A finding that moving the clock may have caused counts only if a second run has it too, or
//     if only the first run has a loss: see [facts.DuplicateAfterStep] and [facts.LateByStep].
//   - What mailproof had to kill, to repeat or to leave out is in the result: as a finding, a note, or as not tested.
//   - A missing email whose retry waits in a queue is not called lost: see [facts.Queues.RetryOf].
//
// # Packages
//
// This package decides which faults run, and when. Each package of this list imports only those after it:
//
//   - parallel runs trials side by side, each in a process with a network of its own.
//   - experiment makes the trials that the verdict on one fault needs: repeats, fresh copies and controls.
//   - learn makes the trials without a fault, and finds out what to expect.
//   - trial runs the application once: it injects the fault, places the orders and waits for the emails.
//   - pace decides when a trial moves the clock, and when it ends.
//   - inbox chooses the link and the code of an email.
//   - usage measures the CPU and the memory that the test uses.
//
// To run an application, a trial uses:
//
//   - application, which reads mailproof.yaml, and starts the fakes, the services and the processes.
//   - snapshot, which lets each run begin from a copy of the prepared databases and files.
//   - faults, which has the table of faults, and injects them.
//   - wire, the proxy before each database or queue. It reports the steps of an order, and holds or breaks them.
//   - joblog, which follows the jobs that wire sees in the queues.
//
// From the evidence to the verdict:
//
//   - record defines, saves and reads the evidence of a run.
//   - facts turns a record into typed values: who was promised which email, and what was broken when.
//   - content compares the links, codes, words and files of emails.
//   - judge turns the facts into findings and a verdict.
//   - result is the verdict with its findings, and testreport writes it as a page, Markdown, JUnit and JSON.
//   - baseline reads and writes the findings that an application's maintainers accept.
//
// For the author of mailproof.yaml:
//
//   - draft guesses the file from the application's folder: "mailproof init".
//   - schema describes the file, for editors and for the manual.
//
// To test and document "mailproof test" itself:
//
//   - cases runs it on sample applications: "make cases".
//   - generated runs it on applications that a seed draws: "make generated".
//   - fixture has what its tests share.
//   - enginetable and sdktable write the manual's tables of job queues and of the providers' SDKs.
//
// The command line is in cmd/mailproof, and the search for
// combinations of faults is in scenarios/search.
package apptest
