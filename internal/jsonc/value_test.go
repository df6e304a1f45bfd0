package jsonc

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMembersKnowTheirPlaceInTheFile(t *testing.T) {
	const text = ` {"a" : [1e400, "\ud800"], "\u0061":null}` + "\n"
	members := slices.Collect(Root([]byte(text)).Members())
	require.Equal(t, []Value{
		{Name: "a", NameEnd: 5, Offset: 8, Text: []byte(`[1e400, "\ud800"]`)},
		{Name: "a", NameEnd: 35, Offset: 36, Text: []byte(`null`)},
	}, members)
	require.Equal(t, []Value{
		{Offset: 9, Text: []byte(`1e400`)},
		{Offset: 16, Text: []byte(`"\ud800"`)},
	}, slices.Collect(members[0].Members()))
}

func TestAnEmptyValueOrAScalarHasNoMembers(t *testing.T) {
	for _, text := range []string{`{ }`, `[]`, `"[1]"`, `null`, `7`} {
		require.Empty(t, slices.Collect(Root([]byte(text)).Members()), text)
	}
}
