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
	return table + fmt.Sprintf("\n\"Still waits\" means after %.0f s.\n", wait.Seconds())
}
