package faults

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"mailproof/harness/faults/responses"
)

func ruleIDs(f Fault) (ids []string) {
	for _, rule := range f.(*MailRules).Rules {
		ids = append(ids, rule.ID)
	}
	return ids
}

// A rule that meets no email would make the run invalid.
func TestRefusalsHaveRulesOnlyForTheRecipientsOfTheRun(t *testing.T) {
	t.Parallel()
	site := Site{
		Recipients: func() []string {
			return []string{"unknown-user1@a.test", "welcome2@a.test", "not-busy@a.test", "full3@a.test"}
		},
		Phones: func() []string {
			return []string{responses.PhoneNumber(responses.OptedOutNumber, 1), responses.PhoneNumber(responses.AcceptedNumber, 2)}
		},
	}
	require.Equal(t, []string{"unknown-user", "full"}, ruleIDs(refusals(site, Params{})))
	require.Equal(t, []string{"+9995"}, ruleIDs(smsRefusals(site, Params{})))
}

func TestFaultsForChosenRecipientsShareNoRuleID(t *testing.T) {
	t.Parallel()
	everybody := func() []string { return responses.Prefixes(append(responses.OfEmails(), responses.OfSMS()...)) }
	site := Site{Recipients: everybody, Phones: everybody, SendsAgain: true}
	owners := map[string]string{}
	for _, k := range Catalogue() {
		if k.Prefixes == nil {
			continue
		}
		for _, id := range ruleIDs(k.Place(site, Params{})) {
			require.Empty(t, owners[id], "%s has the rule %s too", k.Name, id)
			owners[id] = k.Name
		}
	}
	require.Greater(t, len(owners), 10)
}

func TestInputsComeAtOnceOrOneByOne(t *testing.T) {
	t.Parallel()
	for times, want := range map[int][]time.Duration{
		0: {0, 0},
		3: {100 * time.Millisecond, 200 * time.Millisecond, 300 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var got []time.Duration
			twoKinds := func(Users, string) (int, func(context.Context, int) error) {
				return 2, func(context.Context, int) error {
					got = append(got, time.Since(began))
					return nil
				}
			}
			w, err := produces(twoKinds)(Site{}, Params{Times: times}).Inject(t.Context())
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.Equal(t, len(want), w.Count)
		})
	}
}
