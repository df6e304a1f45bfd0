package record

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheNewLogLineIsTheMostFrequentThatNoFaultFreeRunHas(t *testing.T) {
	lines := func(n int, format string) (text string) {
		for i := range n {
			text += strings.ReplaceAll(format, "#", fmt.Sprint(i*7)) + "\n"
		}
		return text
	}
	usual := []Record{{LogShapes: LogShapes(map[string]string{"worker.log": "12:00:01 job 1 done for ann@example.com\n"})}}
	traceback := "Traceback (most recent call last):\n  File \"app.py\", line #\nOSError: first\n\nDuring handling of the above exception, another exception occurred:\n\n" +
		"Traceback (most recent call last):\n  File \"app.py\", line #\nValueError: order #\nworker goes on"
	for name, c := range map[string]struct {
		log, want string
		count     int
	}{
		"only usual lines":          {lines(9, "13:#:00 job # done for bob#@example.com"), "", 0},
		"ids do not matter":         {lines(9, "12:00:01 job # done for a@example.com") + lines(2, "error: closed") + lines(3, "job a#f: locked"), "job a0f: locked", 3},
		"the last of a traceback":   {lines(2, traceback), "ValueError: order 0", 2},
		"JSON, and colours removed": {lines(2, `{"time":#,"msg":"retry"}`) + lines(3, "\x1b[31m"+`{"time":#,"msg":"gone"}`), `{"time":0,"msg":"gone"}`, 3},
	} {
		t.Run(name, func(t *testing.T) {
			got := NewLogLine(map[string]string{"worker.log": c.log}, usual)
			if c.want == "" {
				require.Nil(t, got)
				return
			}
			require.Equal(t, c.want, got.Text)
			require.Equal(t, c.count, got.Count)
		})
	}
	long := NewLogLine(map[string]string{"worker.log": strings.Repeat("größer ", 1e4) + "the cause"}, usual)
	require.Less(t, len([]rune(long.Text)), 250)
	require.Contains(t, long.Text, "the cause")
}

func TestALineIsNewOnlyIfItsFixedWordsAre(t *testing.T) {
	const sidekiq = "pid=7 tid=gqx jid=4f INFO: start\npid=7 tid=gqx jid=4f INFO: done"
	long := strings.Repeat("word ", 2*maxShapeWords)
	for name, c := range map[string]struct {
		first, second, line string
		isNew               bool
	}{
		"an id without a digit":         {sidekiq, sidekiq, "pid=9 tid=hmk jid=ab INFO: done", false},
		"the same in JSON":              {`{"reqId":"abc","msg":"ok"}`, "", `{"reqId":"xyz","msg":"ok"}`, false},
		"the same with a hyphen":        {"TID-abc done", "TID-abc done", "TID-x1z done", false},
		"a word in place of a value":    {"[a1c] job done", "[x2z] job done", "[klm] job done", false},
		"a word in which runs differ":   {"[abc] job done", "[xyz] job done", "[klm] job done", false},
		"a value where runs differ":     {"[abc] job done", "[xyz] job done", "[k1m] job done", false},
		"more values":                   {"claimed [1]", "claimed [2]", "claimed [3, 4]", false},
		"another month":                 {"[31/Jan/2027] done", "", "[01/Feb/2027] done", false},
		"another last word":             {sidekiq, sidekiq, "pid=7 tid=gqx jid=4f INFO: retry", true},
		"an error in place of a value":  {"job status=200", "job status=200", "job status=failed", true},
		"like a line of only one run":   {"job done", "job done\njob postponed", "job dropped", true},
		"like a line that is all value": {"abc def", "uvw xyz", "gave up", true},
		"a key that only ends in id":    {"valid=yes", "valid=yes", "valid=no", true},
		"a script without spaces":       {"订单1已发送", "订单2已发送", "订单3发送失败", true},
		"the end of a long line":        {long + "sent", long + "sent", long + "dropped", true},
	} {
		t.Run(name, func(t *testing.T) {
			log := func(text string) map[string]string { return map[string]string{"worker.log": text} }
			usual := []Record{{LogShapes: LogShapes(log(c.first))}, {LogShapes: LogShapes(log(c.second))}}
			require.Equal(t, c.isNew, len(NewLines([]Output{{Text: c.line}}, usual)) > 0)
			require.Equal(t, c.isNew, NewLogLine(log(c.line), usual) != nil)
		})
	}
}

func TestAShortenedLineKeepsItsAddress(t *testing.T) {
	for before := range 2 * maxLogLine {
		line := strings.Repeat("x", before) + " ann@example.com " + strings.Repeat("y", 2*maxLogLine-before)
		require.Equal(t, 1, strings.Count(shortLine(line), "ann@example.com"), before)
	}
}
