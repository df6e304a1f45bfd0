package campaign

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"mailproof/system/delivery"
)

func readSuppressions(t *testing.T, list, ignored string) (all []delivery.Suppression, report Report) {
	t.Helper()
	require.NoError(t, AddressList{Lines: strings.NewReader(list), IgnoreColumns: strings.Fields(ignored)}.ReadSuppressions(t.Context(), &report, func(s delivery.Suppression) error {
		all = append(all, s)
		return nil
	}), list)
	return all, report
}

const foreignHash = `"hash":"0cc175b9c0f1b6a831c399e269772661"`

func TestAnImportedRowKeepsItsReason(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]delivery.SuppressionReason{
		"EmailAddress,Reason\na@x.test,BOUNCE":                                                         "bounced",
		"EmailAddress;SuppressionReason\na@x.test;SpamComplaint":                                       "complained",
		"email,origin\na@x.test,manual":                                                                "imported",
		"email,Status,CLEAN_TIME\na@x.test,cleaned,2026-03-01":                                         "bounced",
		"email,Status,Reason\na@x.test,bounced,complaint":                                              "complained",
		"email,Reason,unsubscribed_at\na@x.test,bounce,2026-03-01":                                     "unsubscribed",
		"email,unsubscribed,bounced,complained\na@x.test,t,f,t":                                        "complained",
		"email,unsubscribed,bounced,complained\na@x.test,t,t,f":                                        "",
		"email,status,unsubscribed,hard_bounce\na@x.test,bounced,f,t":                                  "bounced",
		"email,Reason\na@x.test,too many emails":                                                       "",
		`{"email":"a@x.test","reason":"Hard bounce"}`:                                                  "bounced",
		`{"address":"a@x.test","reason":"bounced","since":"2026-03-01T00:00:00Z",` + foreignHash + `}`: "bounced",
	} {
		got, _ := readSuppressions(t, list, "")
		assert.Equal(t, []delivery.Suppression{{Address: "a@x.test", Reason: want}}, got, list)
	}
	got, _ := readSuppressions(t, "email,Reason\na@x.test,BOUNCE", "reason")
	assert.Equal(t, []delivery.Suppression{{Address: "a@x.test"}}, got)
}

func TestAnObjectWithoutAnAddressIsExplained(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		`{"reason":"unsubscribed",` + foreignHash + `}`:   "the hash of another program",
		`{"object":"list","data":[{"email":"a@x.test"}]}`: `jq '."data"'`,
	} {
		got, report := readSuppressions(t, list, "")
		assert.Empty(t, got, list)
		assert.Contains(t, fmt.Sprint(report.BadLines), want)
	}
}

func TestColumnsThatDisagreeAreNamed(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"email,status,unsubscribed_at\na@x.test,active,2026-03-01":    `"status" is "active", but "unsubscribed_at" is "2026-03-01"`,
		"email,status,unsubscribed\na@x.test,complained,false":        `--ignore-column "unsubscribed"`,
		"email,status,unsubscribed\na@x.test,complained,f":            `but "status"`,
		"email,status,newsletter\na@x.test,active,no":                 `but "newsletter"`,
		"email,status,do_not_email\na@x.test,active,true":             `but "do_not_email"`,
		"email,status,reason\na@x.test,active,complaint":              `but "reason"`,
		"email,unsubscribed,bounced,complained\na@x.test,f,f,t":       `but "complained" is "t"`,
		"email,unsubscribed,bounced,complained\na@x.test,f,t,f":       `but "bounced" is "t"`,
		"email,status,Marked as spam\na@x.test,active,yes":            `but "Marked as spam"`,
		"email,status,spam_complaints\na@x.test,active,2":             `but "spam_complaints"`,
		"email,status,last_event\na@x.test,active,complained":         `but "last_event"`,
		"email,status,unsubscribed\na@x.test,SpamComplaint,false":     `but "status"`,
		`{"email":"a@x.test","subscribed":true,"hasComplained":true}`: `but "hasComplained"`,
		`{"email":"a@x.test","status":"active","unsubscribed":true}`:  `but "unsubscribed"`,
	} {
		got, report := readSuppressions(t, list, "")
		assert.Empty(t, got, list)
		assert.Equal(t, 1, report.Conflicts, list)
		assert.Contains(t, fmt.Sprint(report.BadLines), want)
		assert.NotContains(t, fmt.Sprint(report.BadLines), "is subscribed")
	}
	const audience = "email,status,unsubscribed_at\na@x.test,active,2026-03-01\nb@x.test,active,\n"
	_, report := readSuppressions(t, audience, "")
	assert.Equal(t, []int{2, 1}, []int{report.Bad, report.Conflicts})
	got, _ := readSuppressions(t, audience, "status")
	assert.Equal(t, []delivery.Suppression{{Address: "a@x.test"}}, got)
}
