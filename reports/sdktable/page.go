package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"mailproof/fakes/ledger"
)

// count reads from the ledger what the recipients have. It is an error if the call shows nothing about its fault.
func (c *call) count(rows []ledger.Attempt) error {
	c.copies = make([]int, len(c.To))
	injected := false
	for _, a := range rows {
		if i := slices.Index(c.To, a.Recipient); i >= 0 && a.Stored {
			c.copies[i]++
		}
		injected = injected || a.Recipient == c.struck() && a.Fault != ""
	}
	switch {
	case c.Fault == noFault && (c.copies[0] != 1 || c.Saw != "success"):
		return fmt.Errorf("%s for %s: without a fault, %d messages arrived, and the caller saw %q", c.Package, c.API, c.copies[0], c.Saw)
	case c.Fault != noFault && !injected:
		return fmt.Errorf("%s for %s: no request met the fault %q; the caller saw %q", c.Package, c.API, faults[c.Fault].name, c.Saw)
	}
	return nil
}

// cell has the copies of each recipient, and what the caller saw.
func (c *call) cell() string {
	copies := strings.ReplaceAll(strings.Trim(fmt.Sprint(c.copies), "[]"), " ", ", ")
	switch {
	case c.Saw == "":
		return fmt.Sprintf("**%s**; still waits", copies)
	case c.Fault == hang:
		return fmt.Sprintf("**%s**; %s after %.0f s", copies, c.Saw, c.Seconds)
	}
	return fmt.Sprintf("**%s**; %s", copies, c.Saw)
}

const head = `# What the providers' SDKs do after a fault

Each cell has **how many copies the customer receives,** and what the caller sees, for one call of an official SDK with its default
settings. ` + "`make sdks`" + ` writes this page. It installs the newest SDKs, and runs them against the fakes, with their real host names, in a
network of their own ([providers.md](providers.md)). No real provider was asked.

`

const foot = `
Each fault strikes only the first request of a call, so two copies mean that the SDK has sent it again by itself.

| fault | what the fake does |
|---|---|
| lost reply | stores the message, and closes the connection |
| hang | stores the message, and never responds. "Still waits" means that the call had not ended after %.0f s |
| 500 after storing | stores the message, and returns 500 |
| throttle | stores nothing, and responds as the provider does at its rate limit |
| partly failed batch | responds to a batch of three emails with status 200; the second has failed temporarily (at Postmark, its result has only ErrorCode and Message). A dash means that the API has no result for each email |
`

// pageOf has a row for each API and language.
func pageOf(calls [][]call, wait time.Duration) string {
	table := "| API | SDK |"
	for _, f := range faults[noFault+1:] {
		table += " " + f.name + " |"
	}
	table += "\n|" + strings.Repeat("---|", len(faults)+1) + "\n"
	for _, api := range apis {
		for i, language := range languages {
			cells := slices.Repeat([]string{"–"}, len(faults))
			for _, c := range calls[i] {
				if c.API == api.name {
					cells[c.Fault] = c.cell()
					cells[noFault] = fmt.Sprintf("%s: `%s` %s", language.name, c.Package, c.Version)
				}
			}
			table += fmt.Sprintf("| %s | %s |\n", api.name, strings.Join(cells, " | "))
		}
	}
	return head + table + fmt.Sprintf(foot, wait.Seconds())
}
