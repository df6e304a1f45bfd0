package testreport

import (
	"slices"

	"mailproof/apptest/result"
)

// diagram is the steps of an order as a sequence diagram: a column for each process and service.
type diagram struct {
	Parties []string
	Lines   []diagramLine
}

// diagramLine is an arrow, or a gap in which a kill does harm. Its columns count half columns from 1,
// so that it begins and ends in the middle of a party.
type diagramLine struct {
	From, To     int
	Back         bool // the arrow points to the left
	Text, Detail string
	Gap          string // the tone of a gap
}

func diagramOf(steps []result.CrashRow) (d diagram) {
	middle := func(party string) int {
		if !slices.Contains(d.Parties, party) {
			d.Parties = append(d.Parties, party)
		}
		return 2*slices.Index(d.Parties, party) + 2
	}
	marked := map[string]bool{} // the processes whose last line is a gap
	gap := func(process string, c result.Case) {
		if tone := c.Tone(); (tone == "fail" || tone == "undecided") && !marked[process] {
			marked[process] = true
			d.Lines = append(d.Lines, diagramLine{Gap: tone, Text: c.Why + ": " + map[string]string{
				result.CaseHangs:    "the order hangs",
				result.CaseUnusable: "the email comes, but does not work",
				result.CaseMissing:  "the email does not come", result.CaseAvoidable: "the email comes twice without need",
				result.CaseUnexpected: "an email comes that nobody should get", result.CaseUndecided: "no email has come, and one may be due",
			}[c.Result]})
		}
	}
	for _, s := range steps {
		from, to := middle(s.Process), middle(s.Service)
		if len(s.Cells) < 2 {
			continue
		}
		gap(s.Process, s.Cells[0])
		d.Lines = append(d.Lines, diagramLine{From: min(from, to), To: max(from, to), Back: to < from, Text: s.Name, Detail: s.Detail})
		marked[s.Process] = false
		gap(s.Process, s.Cells[1])
	}
	return d
}
