package script

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var small = Vocabulary{Stages: []Stage{"rcpt"}, Actions: map[Kind][]Stage{Reply: {"rcpt"}, Drop: {"rcpt"}, Delay: {"rcpt"}}}

func TestAnAddressAsksForAFault(t *testing.T) {
	for address, want := range map[string]Builder{
		"a+fault-rcpt-451@x":         On("rcpt", Reply).Code(451).ID("magic:rcpt-451"),
		"a+fault-rcpt-DROP-x2@x":     On("rcpt", Drop).First(2).ID("magic:rcpt-drop-x2"),
		"a+fault-rcpt-delay-2s@x-y.": On("rcpt", Delay).For(2 * time.Second).ID("magic:rcpt-delay-2s"),
	} {
		got, ok := ParseMagic(address, small)
		require.True(t, ok, address)
		require.Equal(t, want.To("*").Rule(), got)
	}
	for _, address := range []string{"rcpt-451@x", "a+fault-rcpt@x", "a+fault-tolerant-ann@x", "a+fault-rcpt-delay@x", "a+fault-rcpt-drop-x0@x"} {
		_, ok := ParseMagic(address, small)
		require.False(t, ok, address)
	}
}

func TestTheNameOfAKindMayHaveHyphens(t *testing.T) {
	vocab := Vocabulary{Stages: []Stage{"stored"}, Actions: map[Kind][]Stage{"alter-no-id": {"stored"}}}
	got, ok := ParseMagic("a+fault-stored-alter-no-id-x1@x", vocab)
	require.True(t, ok)
	require.Equal(t, On("stored", "alter-no-id").First(1).To("*").ID("magic:stored-alter-no-id-x1").Rule(), got)
}

func TestRulesComeBeforeAddresses(t *testing.T) {
	e := NewEngine(1, small)
	ev := Event{Stage: "rcpt", Recipients: []string{"a+fault-rcpt-451@x"}, Nth: 1}
	require.Empty(t, e.Decide(ev), "off unless asked for")
	e.Magic = true
	require.Len(t, e.Decide(ev), 1)
	_, err := e.Add(On("rcpt", Drop).Rule())
	require.NoError(t, err)
	require.Equal(t, []Fault{{"r1", On("rcpt", Drop).Rule().Action}}, e.Decide(ev))
}

func TestTheLatestDecisionsAreKeptInjectedOrNot(t *testing.T) {
	e := NewEngine(1, small)
	_, err := e.Add(On("rcpt", Drop).Chance(0.5).Rule())
	require.NoError(t, err)
	const n = 2*decisionsKept + 10
	var injected []bool
	for i := range n {
		injected = append(injected, len(e.Decide(Event{Stage: "rcpt", Subject: strconv.Itoa(i), Nth: 1})) > 0)
	}
	require.Len(t, e.Decisions(0), decisionsKept+10)
	last := e.Decisions(n - 20)
	require.Len(t, last, 20)
	for _, d := range last {
		require.Equal(t, injected[d.N-1], d.Struck)
		require.Equal(t, *d.Draw < 0.5, d.Struck)
	}
	e.Forget()
	require.Empty(t, e.Decisions(0))
}
