package compare

import (
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"mailproof/fakes/ledger"
)

func compareText(list string, rows ...ledger.Attempt) (Report, error) {
	read, err := ReadList(iotest.OneByteReader(strings.NewReader(list)))
	if err != nil {
		return Report{}, err
	}
	return LedgerBy(read.Names, rows, Auto)
}

func keyless(id int64, to, messageID string) ledger.Attempt {
	return row(id, "", func(a *ledger.Attempt) { accepted(a); a.Recipient, a.MessageID, a.Subject = to, messageID, "Ticket" })
}

func TestAListAsPeopleSaveItLosesOnlyWhatIsLost(t *testing.T) {
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("ann@x\r\nbob@x\r\ngone@x\r\n")
	require.NoError(t, err)
	for name, list := range map[string]string{
		"byte-order marks":  "\ufeffann@x\n\ufeffbob@x\ngone@x",
		"UTF-16":            utf16,
		"CR":                "ann@x\rbob@x\rgone@x\r",
		"capitals":          "Ann@X\nBOB@X\nGone@X",
		"spaces":            "\n ann@x\u00a0\n\t\nbob@x\u200b\n\ngone@x\n\x1a",
		"names":             "Lee, Ann <ann@x>\nJ\xfcrgen <bob@x>\ngone@x (Gone)",
		"a spreadsheet":     "\"\"\"Lee, Ann\"\" <ann@x>\",\n,\n\"bob@x\";\nmailto:gone@x,",
		"keys":              "ann\nbob\ngone",
		"keys in capitals":  "\ufeffANN\r\n\"BOB\"\r\nGONE",
		"keys with a comma": "ann,\nbob,\ngone",
	} {
		r, err := compareText(list, row(1, "ann", accepted), row(2, "bob", accepted))
		require.NoError(t, err, name)
		require.Equal(t, []int{2, 1, 0}, []int{r.Once, len(r.Lost), len(r.Unexpected)}, name)
		require.Contains(t, strings.ToLower(r.Lost[0].Name), "gone", name)
	}
}

func TestCapitalsHideNoDuplicateAndJoinNoKeys(t *testing.T) {
	r, err := compareText("ann@x", keyless(1, "Ann@x", ""), keyless(2, "ann@x", ""))
	require.NoError(t, err)
	require.Len(t, r.Duplicated, 1)
	r, err = compareText("k\nK\nq", row(1, "k", accepted), row(2, "q", accepted), row(3, "Q", accepted))
	require.NoError(t, err)
	require.Equal(t, "K", r.Lost[0].Name)
	require.Equal(t, "Q", r.Unexpected[0].Name)
}

func TestAListOfMessageIDs(t *testing.T) {
	r, err := compareText("<1@x>\n2@x", keyless(1, "ann@x", "<1@x>"), keyless(2, "ann@x", "<2@x>"))
	require.NoError(t, err)
	require.True(t, r.OK(), "%+v", r)
}

func TestAMistakeInTheListIsNoLostEmail(t *testing.T) {
	for list, cause := range map[string]string{
		"Email\nann@x":               "title of a column",
		"ann@x\n(1 row)":             "not one address",
		"ann@x, bob@x":               "not one address",
		"Ann <ann@x>, Bob <bob@x>":   "not one address",
		"ann@x\nANN@x":               "twice",
		"ann\nbob@x":                 "is a recipient",
		"ann;2026-01-01":             "more than a key",
		"ann@x\r\nbob@x\r\nj\xfcr@x": "line 3: this is not UTF-8",
		"PK\x03\x04\x14\x00":         "not a text file",
	} {
		_, err := compareText(list, row(1, "ann", accepted), keyless(2, "bob@x", ""))
		require.ErrorContains(t, err, cause, list)
	}
}

func TestAQuotedLocalPartIsTheSameAddress(t *testing.T) {
	for line, recorded := range map[string]string{
		`"odd user"@x`:       "odd user@x",
		`"ann"@x`:            "ann@x",
		`"a\"b,c@d"@x`:       `a"b,c@d@x`,
		`Ann <"odd user"@x>`: "odd user@x",
		`"""odd user""@x",`:  "odd user@x",
		`bob@x`:              `"bob"@x`, // an API keeps the quotes
	} {
		r, err := compareText(line, keyless(1, recorded, ""))
		require.NoError(t, err, line)
		require.Equal(t, []int{1, 0, 0}, []int{r.Once, len(r.Lost), len(r.Unexpected)}, line)
		r, err = compareText(line+"\neve@x", keyless(1, "eve@x", ""))
		require.NoError(t, err, line)
		require.Len(t, r.Lost, 1, line)
	}
}
