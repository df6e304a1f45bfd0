package contract

import (
	"encoding/hex"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The expected values are those of 90a51c68, built with Go 1.26.

func TestDigestsAreTheSameWithEachGo(t *testing.T) {
	t.Parallel()
	inEachPlace := func(text string) string {
		return strings.ReplaceAll(`"name":"%","data":{"%":["%"]},"attachments":[{"filename":"%","content":"+/\n8="}]`, "%", text)
	}
	for _, c := range []struct{ name, members, want string }{
		{"HTML", inEachPlace(`<a href='\/'>&\"\\\u003c`), "35c80a0a0fba4422"},
		{"separators", inEachPlace("\u2028\u2029\u0085\ufeff" + `\u2028`), "40525dc4a9171243"},
		{"controls", inEachPlace(`\b\f\n\r\t\u0001\u001F\u007f`), "30593df27742c5d8"},
		{"surrogates", inEachPlace(`\ud83d\ude00\ud800x\udc00\ufffd` + "\ufffd"), "ae1d0535fb07fc47"},
		{"numbers", `"data":{"n":[1e21,1E-7,-0,0.10,1e999,18446744073709551616,null,true,{},[]]}`, "d4982684beb58435"},
		{"names", `"data":{"😀":1,"～":2,"<":3,"a":4,"A":5,"":6,"twice":{"x":1},"twice":{"y":2}}`, "0c5ff5086b9afd31"},
		{"times", `"send_after":"2030-01-31T9:00:00,1234567891-00:30","expires_at":"2031-01-31T09:00:00.10+24:00"`, "820d1e9ca7eec606"},
	} {
		r, err := DecodeRequest([]byte("{" + reset + "," + c.members + "}"))
		require.NoError(t, err, c.name)
		sum, _, err := r.Stored()
		require.NoError(t, err, c.name)
		assert.Equal(t, c.want, hex.EncodeToString(sum[:8]), c.name)
	}
}

// If this fails with a new Go, add the new capitals of its Unicode to laterCapitals.
func TestCampaignKeysAreTheSameWithEachGo(t *testing.T) {
	t.Parallel()
	var everyCharacter strings.Builder
	for r := range unicode.MaxRune + 1 {
		everyCharacter.WriteRune(r)
	}
	require.Equal(t, "campaign:c:d01285596ddb94114108366cb8868f16", CampaignKey("c", everyCharacter.String()+"\xff"))
}

// Go 1.26 and 1.27 encode such bytes differently.
func TestARequestThatIsNotUTF8IsRefused(t *testing.T) {
	t.Parallel()
	for i := range 9 {
		r := Request{Key: "k", To: "a@b.test", Template: "t", Attachments: []Attachment{{Content: []byte("a")}}}
		file := &r.Attachments[0]
		texts := [9]*string{&r.To, &r.Template, &r.Locale, &r.BookingID, &r.Name, &r.ReplyTo, &file.Filename, &file.ContentType, &file.ContentID}
		require.NoError(t, r.Validate())
		*texts[i] = "a\xff"
		assert.Error(t, r.Validate(), i)
	}
}
