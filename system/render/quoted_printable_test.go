package render

import (
	"bytes"
	"mime/quotedprintable"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestLinesThatAreEncodedOnceGiveTheSameBytes(t *testing.T) {
	t.Parallel()
	piece := rapid.OneOf(
		rapid.SampledFrom([]string{"\n", "\r", "\r\n", " ", "\t\n", "é", "\ré\n"}),
		rapid.StringMatching(`[a-z =.\té]{0,90}\n`), rapid.StringMatching(`[a-z ]{70,80}`),
	)
	rapid.Check(t, func(t *rapid.T) {
		pieces := rapid.SliceOfN(piece, 1, 8).Draw(t, "pieces")
		known := encodedLines{}
		known.add(strings.Join(pieces, ""))
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 12).Draw(t, "text"), "")

		var got, want bytes.Buffer
		known.encode(&got, text)
		encoder := quotedprintable.NewWriter(&want)
		_, err := encoder.Write([]byte(text))
		require.NoError(t, err)
		require.NoError(t, encoder.Close())
		require.Equal(t, want.String(), got.String())
	})
}

func TestTheFixedLinesOfATemplateAreEncodedWhenItIsLoaded(t *testing.T) {
	t.Parallel()
	r, err := NewRenderer(RendererConfig{From: "tickets@example.org"})
	require.NoError(t, err)
	p, err := r.parts(Rendering{Template: "ticket-confirmed", BookingID: "b1"})
	require.NoError(t, err)
	require.Equal(t, "<html lang=3D\"en\">\r\n", p.common["<html lang=\"en\">\n"])
}
