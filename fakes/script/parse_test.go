package script

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

const twoRules = `[
  {"match": {"recipient": "#//a,]*"},
   "action": {"stage": "dot", "kind": "reply", "code": 451}},
  {"action": {"stage": "dot", "kind": "drop"}}
]`

func TestRulesAsPeopleSaveThem(t *testing.T) {
	want := []Rule{On("dot", Reply).Code(451).To("#//a,]*").Rule(), On("dot", Drop).Rule()}
	utf16 := func(order unicode.Endianness, mark unicode.BOMPolicy) string {
		s, err := unicode.UTF16(order, mark).NewEncoder().String(twoRules)
		require.NoError(t, err)
		return s
	}
	for name, text := range map[string]string{
		"plain":                   twoRules,
		"byte-order mark":         "\ufeff" + twoRules,
		"UTF-16 of PowerShell":    utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16, big-endian":      utf16(unicode.BigEndian, unicode.UseBOM),
		"comments, and CR":        strings.ReplaceAll("# \"mine\n/* two\nlines */"+strings.ReplaceAll(twoRules, "\n", " // it's\n"), "\n", "\r"),
		"commas after the last":   strings.NewReplacer("451}", "451,}", "\n]", ", // end\n]").Replace(twoRules),
		"a number in quotes":      strings.Replace(twoRules, "451", `"451"`, 1),
		"a number with a point":   strings.Replace(twoRules, "451", "451.0", 1),
		"spaces around a pattern": strings.Replace(twoRules, "]*", "]* ", 1),
		"capitals":                strings.NewReplacer(`"kind": "drop"`, `"Kind": "DROP"`).Replace(twoRules),
		"copied from a web page":  strings.ReplaceAll(twoRules, "  ", "\u00a0\u00a0"),
	} {
		got, err := ParseRules([]byte(text))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
}

func TestAMistakeInRulesIsNamedWithItsLine(t *testing.T) {
	for _, tc := range []struct{ right, wrong, line, cause string }{
		{`451}},`, `451}}`, "line 4", "comma is missing"},
		{`"drop"`, `'drop'`, "line 4", "double quotes"},
		{`"drop"`, `“drop”`, "line 4", "straight"},
		{`"kind": "drop"`, `kind: "drop"`, "line 4", "double quotes"},
		{`"drop"`, `"drop`, "line 4", "closing quote"},
		{`"drop"}}`, `"drop"}`, "line 5", "bracket"},
		{"\n]", "", "line 4", "ends too early"},
		{`#//a`, `\d`, "line 2", "backslash"},
		{`#//a`, "\\u1\n\n", "line 2", "backslash"},
		{`#//a`, "a\tb", "line 2", "a tab"},
		{`#//a`, "j\xfcrgen", "line 2", "not UTF-8"},
		{`"code": 451`, `"code": "busy"`, "line 3", `action.code must be a whole number, not "busy"`},
		{`"code": 451`, `"for": 5`, "line 3", "with its unit"},
		{`"code": 451`, `"for": 5s`, "line 3", "double quotes"},
		{`"code": 451`, `"cdoe": 451`, "line 3", `unknown field "cdoe"`},
		{`"code": 451`, `"nth": 1`, "line 3", `belongs in "match"`},
		{`"code": 451`, `"count": 1`, "line 3", "in the rule itself"},
		{`"code": 451`, `"kind": "drop"`, "line 3", "action.kind appears twice"},
		{`"#//a,]*"`, `["a", "b"]`, "line 2", "one text"},
		{`{"action": {"stage": "dot", "kind": "drop"}}`, `"drop"`, "line 4", "a rule must be an object"},
		{`"reply"`, `"repyl"`, "line 3", `rule 1: action.kind "repyl" is not known`},
		{`"stage": "dot", "kind": "drop"`, `"kind": "drop"`, "line 4", "rule 2: action.stage"},
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			f, err := ParseFile([]byte(strings.ReplaceAll(strings.Replace(twoRules, tc.right, tc.wrong, 1), "\n", end)))
			if err == nil {
				_, err = NewEngine(1, vocab).AddAll(f.Rules)
				err = f.Locate(err)
			}
			require.ErrorContains(t, err, tc.line+": ", "%s, lines end with %q", tc.wrong, end)
			require.ErrorContains(t, err, tc.cause)
		}
	}
}
