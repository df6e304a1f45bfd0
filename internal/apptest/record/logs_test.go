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
