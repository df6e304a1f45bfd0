package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"mailproof/fakes/compare"
	"mailproof/fakes/visible"
)

// judgeCommand is compare under its earlier name, with the words and fields that scripts of that
// time read. A negative --limit means all.
//
// Deprecated: Use compareCommand.
func judgeCommand() *cobra.Command {
	var f compareFlags
	c := f.command(20, func(w io.Writer, r compare.Report) error {
		if f.json {
			return writeJudgeJSON(w, r)
		}
		_, err := io.WriteString(w, visible.Text(judgeText(r, f.limit)))
		return err
	})
	c.Use, c.Short, c.Hidden = "judge", "Deprecated: use compare", true
	return c
}

func judgeText(r compare.Report, limit int) string {
	var b strings.Builder
	line := func(format string, args ...any) { _, _ = fmt.Fprintf(&b, format+"\n", args...) }
	list := func(kind string, mails []compare.Mail) {
		for i, m := range mails {
			if limit > 0 && i == limit {
				line("  … and %d more %s", len(mails)-limit, kind)
				return
			}
			line("%s  %s  copies %d, told %s", kind, m.Name, m.Copies, cmp.Or(strings.Join(m.Replies, ", "), "nothing"))
			m.Why = judgeWords(m.Why)
			b.WriteString(m.Timeline())
		}
	}
	line("%d expected by %s: %d once, %d lost, %d doubled, %d unexpected", r.Expected, r.By, r.Once, len(r.Lost), len(r.Duplicated), len(r.Unexpected))
	line("%d tries, %d of them ended without an answer, %d were needless (after a 250)", r.Attempts, r.Silent, r.Needless)
	if r.Breaches > 0 {
		line("%d of the lost and doubled are the server's doing: its script broke its word", r.Breaches)
	}
	list("lost", r.Lost)
	list("doubled", r.Duplicated)
	list("unexpected", r.Unexpected)
	return b.String() + r.Conclusion() + "\n"
}

var judgeWords = strings.NewReplacer("stored email", "stored mail", "an attempt that", "a try that", "rejected permanently", "refused for good").Replace

type judgeMail struct {
	Name   string   `json:"name"`
	Copies int      `json:"copies"`
	Tries  int      `json:"tries"`
	Told   []string `json:"told"`
	Breach bool     `json:"breach,omitempty"`
	Why    string   `json:"why"`
}

func writeJudgeJSON(w io.Writer, r compare.Report) error {
	list := func(mails []compare.Mail) []judgeMail {
		out := []judgeMail{}
		for _, m := range mails {
			out = append(out, judgeMail{m.Name, m.Copies, len(m.Attempts), append([]string{}, m.Replies...), m.Breach, judgeWords(m.Why)})
		}
		return out
	}
	report := map[string]any{
		"by": r.By, "expected": r.Expected, "once": r.Once, "lost": list(r.Lost), "doubled": list(r.Duplicated), "unexpected": list(r.Unexpected),
		"provider_breaches": r.Breaches, "tries": r.Attempts, "silent": r.Silent, "needless": r.Needless,
	}
	if len(r.Running) > 0 {
		report["running"] = len(r.Running)
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(report)
}
