package runner

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

const smallSchedule = `{
 "variant": "at-least-once",
 "why": {"fault": "a note, which may say anything", "after": 1},
 "customers": [{"id": "a", "recipient": "a@customers.test", "at": "0s"}],
 "faults": [{"name": "reply-lost", "after": "1s", "lasts": "2s", "share": 0.5}]
}`

func scheduleFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "schedule.json")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func TestAScheduleAsEditorsSaveIt(t *testing.T) {
	t.Parallel()
	plain, err := LoadSchedule(scheduleFile(t, smallSchedule))
	require.NoError(t, err)
	require.Len(t, plain.Faults, 1)
	windows, err := LoadSchedule(scheduleFile(t, "\ufeff"+strings.ReplaceAll(smallSchedule, "\n", "\r\n")))
	require.NoError(t, err)
	require.Equal(t, plain, windows)
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(smallSchedule)
	require.NoError(t, err)
	powerShell, err := LoadSchedule(scheduleFile(t, utf16))
	require.NoError(t, err)
	require.Equal(t, plain, powerShell)
	commented, err := LoadSchedule(scheduleFile(t, strings.NewReplacer("\n", " // a \"comment\"\n", "}]", ",},]").Replace(smallSchedule)))
	require.NoError(t, err)
	require.Equal(t, plain, commented)
}

func TestAMistakeInAScheduleIsNamed(t *testing.T) {
	t.Parallel()
	with := func(old, mistake string) string { return strings.Replace(smallSchedule, old, mistake, 1) }
	for want, text := range map[string]string{
		"it is empty":                               " \n",
		"save it as UTF-8":                          "{\x00}\x00",
		"line 1: a schedule is an object":           "[]",
		"line 4: this is no JSON":                   with(`"0s"}`, `"0s";}`),
		"line 5: this is no JSON":                   strings.TrimSuffix(smallSchedule, "}"),
		"line 5: faults.share must be a number":     with("0.5", `"half"`),
		"line 5: lasts: duration":                   with(`"2s"`, "2"),
		`line 4: at: duration "-1s"`:                with(`"0s"`, `"-1s"`),
		`line 5: no field is called "last"`:         with("lasts", "last"),
		`no fault is called "reply"`:                with("reply-lost", "reply"),
		"fault 1 (reply-lost): share is 50":         with("0.5", "50"),
		"marketing is -1":                           with(`"why"`, `"marketing": -1, "why"`),
		`at "A@Customers.TEST"; each needs its own`: with(`"0s"}`, `"0s"}, {"id": "b", "recipient": "A@Customers.TEST", "at": "0s"}`),
		`at "+1 (500) 555-0006"; each needs its own`: with(`"0s"}`,
			`"0s", "phone": "+15005550006"}, {"id": "b", "recipient": "b@customers.test", "phone": "+1 (500) 555-0006", "at": "0s"}`),
		`customer "a": monolithd has no step reopen`:                              with(`"0s"}],`, `"0s", "then": [{"do": "reopen"}]}], "monolith": true,`),
		`customer "a": monolithd has no field overtaken`:                          with(`"0s"}],`, `"0s", "overtaken": true}], "monolith": true,`),
		`customer "a": monolithd has no field generation`:                         with(`"0s"}],`, `"0s", "then": [{"do": "cancel", "generation": 1}]}], "monolith": true,`),
		`customer "a": generation is -1`:                                          with(`"0s"}],`, `"0s", "then": [{"do": "cancel", "generation": -1}]}],`),
		`generation is 2, and must be from 1 to 1`:                                with(`"0s"}],`, `"0s", "then": [{"do": "reopen", "generation": 2}]}],`),
		`ask has no generation`:                                                   with(`"0s"}],`, `"0s", "then": [{"do": "ask", "generation": 1}]}],`),
		`reopen or ask, not "cancel-again"`:                                       with(`"0s"}],`, `"0s", "then": [{"do": "cancel", "together": true}, {"do": "cancel-again"}]}],`),
		`timers must be an object, found array`:                                   with(`"why"`, `"timers": ["handover.after"], "why"`),
		`timers "handover.after": duration "-2s" is negative`:                     with(`"why"`, `"timers": {"handover.after": "-2s"}, "why"`),
		`customers 1 and 2 have the id "a"`:                                       with(`"0s"}`, `"0s"}, {"id": "a", "recipient": "b@customers.test", "at": "0s"}`),
		`customer 1 and customer 2 both get their messages at "a@customers.test"`: with(`"0s"}`, `"0s"}, {"id": "b", "recipient": "a@customers.test", "at": "0s"}`),
		`customer 1 and notification 1 both get their messages at "+15005550006"`: with(`"0s"}]`,
			`"0s", "phone": "+15005550006"}], "notifications": [{"key": "k", "to": "+15005550006", "sms": true, "at": "0s"}]`),
	} {
		name := scheduleFile(t, text)
		_, err := LoadSchedule(name)
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, name)
	}
}

func TestAHugeScheduleIsNotRead(t *testing.T) {
	t.Parallel()
	name := scheduleFile(t, smallSchedule)
	require.NoError(t, os.Truncate(name, 64<<30))
	_, err := LoadSchedule(name)
	require.ErrorContains(t, err, "larger than the limit of 8 MiB")
}
