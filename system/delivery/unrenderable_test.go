package delivery

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARowKeepsItsFirstFailureToRenderUntilItIsReplayed(t *testing.T) {
	t.Parallel()
	b, ctx := newBench(t, AtMostOnce), t.Context()
	id := b.ticket("b1")
	unrenderable := Refusal{Err: "postponed: no template", Free: true, Unrenderable: true}
	other := Refusal{Err: "421", Free: true}

	b.refuse(id, other)
	require.Nil(t, must(b.Get(ctx, id))(t).UnrenderableSince)
	b.refuse(id, unrenderable)
	first := must(b.Get(ctx, id))(t).UnrenderableSince
	require.NotNil(t, first)
	b.refuse(id, other)
	b.refuse(id, unrenderable)
	claimed := b.claim(id)
	require.Equal(t, first, claimed.UnrenderableSince)
	require.Equal(t, 1, claimed.Attempts)

	must(b.Attempts().Permanent(ctx, id, claimed.Token, Refusal{Err: "no template"}))(t)
	require.Nil(t, must(b.Resends().Replay(ctx, id, 1))(t).Row.UnrenderableSince)
}
