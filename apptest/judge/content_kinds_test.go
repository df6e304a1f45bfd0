package judge

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"mailproof/apptest/facts"
	"mailproof/harness/verify"
)

// keepsFirstGreeting has French for each n-th customer, but greets all in the language of the first.
func keepsFirstGreeting(every int) func(*letter) {
	return func(l *letter) {
		french := l.n%every == 0
		l.subject = either(french, "Votre commande", "Your order")
		l.write("%s %s, %s", either(l.first%every == 0, "Bonjour", "Hello"), firstNames[l.n], either(french, "merci bien", "thank you"))
	}
}

func TestADefectInOneKindOfEmailIsFoundAndItsSampleIsNoCount(t *testing.T) {
	for every, compared := range map[int]string{2: "18, 19", 4: "16, 18", 5: "15, 18"} {
		l, _ := tellWithSingle(1, keepsFirstGreeting(every))
		result := Conclude(l, nil)
		require.Equal(t, verify.Fail, result.Verdict, "one in %d", every)
		found := result.Faults[0].Causes[0]
		require.Contains(t, found.Finding, "at least 1 email")
		require.Equal(t, []string{"Only customers " + compared + " could be compared; others may be affected."}, found.Pattern)
	}
}

func TestALeakedNumberIsCountedForAllCustomers(t *testing.T) {
	l, _ := tellWithSingle(1, companyStories["the number before"].change)
	found := Conclude(l, nil).Faults[0].Causes[0]
	require.NotContains(t, found.Finding, "at least")
	require.Equal(t, []string{"The last 19 of 20 orders are affected, and none before them."}, found.Pattern)
}

func TestOneCustomerOfEachKindOrdersAlone(t *testing.T) {
	for name, c := range map[string]struct {
		want   []int
		change func(*letter)
	}{
		"names and numbers": {[]int{18}, func(l *letter) { l.subject = fmt.Sprint("Order ", l.n, " of ", firstNames[l.n]) }},
		"one word of many":  {[]int{18}, func(l *letter) { l.write("Your agent for this order is %s", firstNames[1+l.n%3]) }},
		"a rare subject":    {[]int{7, 18}, func(l *letter) { l.subject = either(l.n == 7, "Votre commande", l.subject) }},
		"another body":      {[]int{16, 18}, func(l *letter) { l.text = either(l.n%4 == 0, "Merci et à bientôt", l.text) }},
		"an attachment":     {[]int{18, 19}, func(l *letter) { l.files = []string{"visa|x"}[:l.n%2] }},
	} {
		l, _ := tellWithSingle(1, c.change)
		require.Equal(t, c.want, facts.AloneCustomers(facts.ModelOf(l).AloneEmails), name)
	}
}

func TestKindsThatWereNotComparedAreListedAsNotTested(t *testing.T) {
	l, _ := tellWithSingle(1, func(l *letter) {
		l.subject = either(l.n == 3, "Votre commande", "Your order from "+firstNames[1+l.n%5])
	})
	require.Contains(t, facts.AloneCustomers(facts.ModelOf(l).AloneEmails), 3, "the kind that differs most comes first")
	require.Regexp(t, `customers 16, 15 depend.*at most 4`, fmt.Sprint(Conclude(l, nil).NotTested))

	l, _ = tellWithSingle(1, keepsFirstGreeting(4))
	require.NotContains(t, fmt.Sprint(Conclude(l, nil).NotTested), "who else has ordered")
	l.OthersAlone[0].Rows = nil
	require.Regexp(t, `customer 16 depend.*no email`, fmt.Sprint(Conclude(l, nil).NotTested))
}

func TestWhatIsRightForAllCustomersIsRightForOneKind(t *testing.T) {
	for name, c := range companyStories {
		if strings.Contains(c.want, "/") || c.want == "one-text-for-all" { // there, a batch has one kind
			continue
		}
		t.Run(name, func(t *testing.T) {
			l, _ := tellWithSingle(0, func(l *letter) {
				if l.n%4 == 0 {
					l.subject = "Welcome to the club"
					c.change(l)
				}
			})
			require.NotEmpty(t, l.OthersAlone)
			require.Empty(t, Conclude(l, nil).Faults)
		})
	}
}
